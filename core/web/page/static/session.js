// @ts-check
// Whether the user has a scope. The node enforces it; the UI only leaves out what it would refuse.
import { fleetAge, get } from './api.js';

/** @type {string | undefined} */
let role;
let statusAge = 1;

export async function loadRole() {
  role ??= (await get('v1/login')).role;
}

/** @type {(t?: import('./types.js').Table) => boolean} Whether the user may edit the rows of a table. */
export const mayEdit = (t) => Boolean(t?.edit_role) && (role === 'admin' || role === t.edit_role);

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
