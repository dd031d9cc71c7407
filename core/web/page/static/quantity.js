// @ts-check
// Numbers with a unit, as the keys decimals and si_prefix want them.
import { number } from './format.js';
/** @import { Look } from './types.js' */

const PREFIXES = ['n', 'µ', 'm', '', 'k', 'M', 'G', 'T', 'P'];
const PLAIN = PREFIXES.indexOf('');
// Only before one of these is a letter a prefix, as in kWh and mA. GBP and kn have none.
const SYMBOLS = 'W[hp]?|Ah?|V|VA[Rr]?h?|varh?|J|cal|g|[lL]|s|m|bar|Pa|Nm?|Hz|Ω|[Oo]hm|Sv?|lx|[Bb]|bits?|bps|[Bb]ytes?';
const OWN_PREFIX = new RegExp(`^[${PREFIXES.join('')}](?=(${SYMBOLS})(?!\\p{L}))`, 'u');

/** @type {(v: any, decimals: number) => string} A string keeps all its digits. */
const fixed = (v, decimals) =>
  new Intl.NumberFormat('en', { minimumFractionDigits: decimals, maximumFractionDigits: decimals }).format(v)
    .replace(/^-(?=[0.]+$)/, '');

/** @type {(v: number, unit: string, decimals?: number) => {digits: string, unit: string}} */
function prefixed(v, unit, decimals) {
  const own = unit.match(OWN_PREFIX)?.[0] ?? '';
  const base = unit.slice(own.length);
  const from = PREFIXES.indexOf(own);
  /** @param {number} i */
  const scaled = (i) => v * 1000 ** (from - i);
  /** @param {number} i */
  const rounded = (i) => Number(decimals === undefined ? scaled(i).toPrecision(3) : scaled(i).toFixed(decimals));
  const smallest = base ? 0 : PLAIN; // a count has no thousandths
  const fitting = PREFIXES.findIndex((_, i) => i >= smallest && Math.abs(rounded(i)) < 1000);
  const to = v === 0 || fitting < 0 ? from : fitting;
  const digits = decimals === undefined ? number(rounded(to)) : fixed(scaled(to), decimals);
  return { digits, unit: PREFIXES[to] + base };
}

/** @type {(v: any, look: Look) => ?{digits: string, unit: string}} null unless the look says how to write it. */
export function formatted(v, { unit = '', decimals, si_prefix: takesPrefix }) {
  if (v === null || !Number.isFinite(Number(v))) return null;
  if (takesPrefix) return prefixed(Number(v), String(unit), decimals ?? undefined);
  return Number.isInteger(decimals) ? { digits: fixed(v, decimals), unit } : null;
}

/** @type {(v: any, look: Look) => string} With its unit. */
export function quantity(v, look) {
  const { digits, unit } = formatted(v, look) ?? { digits: number(v), unit: look.unit };
  return digits + (unit ? ' ' + unit : '');
}
