// @ts-check
// Who the user is, and what they may do. The node enforces it; the UI only leaves out what it would refuse.
import { fleetAge, get } from './api.js';
import { showUser } from './who.js';

/** @type {string | undefined} */
let role;
let statusAge = 1;

export async function loadRole() {
  if (role !== undefined) return;
  const me = await get('v1/login');
  if (role === undefined && me.name && !me.open) showUser(me);
  role = me.role;
}

/** @type {(needed?: string) => boolean} Whether the user has the role operate or admin, or a higher one. */
export const may = (needed) => Boolean(needed) && (role === 'admin' || role === needed);

/** @type {(t?: import('./types.js').Table) => boolean} Whether the user may edit the rows of a table. */
export const mayEdit = (t) => may(t?.edit_role);

/** @returns {?{scope: string, value: string}} */
export function grant() {
  const match = role?.match(/^scope:([^=]+)=(.+)$/);
  return match ? { scope: match[1], value: match[2] } : null;
}

/** @returns {Promise<any>} The cluster's status, or null under a scope. */
export const loadStatus = async () => (grant() ? null : requireStatus());

/** @returns {Promise<any>} The cluster's status. The node refuses it under a scope. */
export async function requireStatus() {
  const status = await get('v1/status?age=' + statusAge);
  statusAge = fleetAge(status.agents.length);
  return status;
}
