// @ts-check
// Numbers as people type them, in the notation of the browser's locale.

const decimalMark = (1.5).toLocaleString(navigator.language).includes(',') ? ',' : '.';

/** @type {(plain: string) => string} */
const inLocale = (plain) => plain.replace('.', decimalMark);

/** @type {(text: string) => string} Writes a number of the database for an input: 1.25E-4 is 0.000125, or 0,000125. */
export function numberForInput(text) {
  const hasExponent = /^-?[\d.]+E-?\d+$/.test(text);
  return inLocale(hasExponent ? String(Number(text)) : text);
}

/** @type {(text: string, mark: string) => ?string} Reads a number whose decimal mark is known; null if it is none then. */
function readWith(text, mark) {
  const [, sign, digits, exponent = ''] = text.match(/^([+-]?)(.*?)(e[+-]?\d+)?$/i);
  const [whole, fraction = '', ...more] = digits.split(mark);
  const isGrouped = /^[1-9]\d{0,2}([.,\s'’])(\d{2,3}\1)*\d{3}$/.test(whole);
  const isNumber = (isGrouped || /^\d*$/.test(whole)) && /^\d*$/.test(fraction) && whole + fraction !== '';
  if (!isNumber || more.length > 0) return null;
  return sign + (whole.replace(/\D/g, '') || '0') + (fraction && '.' + fraction) + exponent;
}

/**
 * Returns a typed number as CAST reads it, or throws an error with an example.
 *
 * Only a single mark before three digits can mean two things. The locale's decimal mark is taken as such. The other one
 * is refused, because people also type as the grid shows numbers, or as they would in their own language.
 * @type {(typed: string, isWhole: boolean) => string}
 */
export function readNumber(typed, isWhole) {
  const text = typed.replace('−', '-');
  if (/^[+-]?(NaN|Inf(inity)?)$/i.test(text)) return text;

  const own = readWith(text, decimalMark);
  const other = readWith(text, decimalMark === ',' ? '.' : ',');
  if (own === null && other === null) {
    throw new Error(`“${typed}” is not a number. Write it like ${isWhole ? '1250' : inLocale('-17.5')}.`);
  }

  const isAmbiguous = own !== null && other !== null && own !== other && !text.includes(decimalMark);
  if (isAmbiguous && (!isWhole || Number.isInteger(Number(other)))) {
    throw new Error(`“${typed}” can mean two numbers. Write ${own} or ${inLocale(String(Number(other)))}.`);
  }
  return own ?? other;
}
