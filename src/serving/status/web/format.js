// Numbers and times as people read them.

export const UNKNOWN = "–";

export function count(n) {
  return Number.isFinite(n) ? n.toLocaleString("en", {maximumFractionDigits: Math.abs(n) < 10 ? 1 : 0}) : UNKNOWN;
}
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

// A number that would be rounded up to a whole larger unit takes that unit.
function scaled(n, units) {
  const [size, unit] = units.find(([size], i) => n >= size - (units[i + 1]?.[0] ?? 0) / 2) ?? units.at(-1);
  return Number.isFinite(n) ? `${count(n / size)}${unit}` : UNKNOWN;
}
const BYTES = [[1e9, "\u00a0GB"], [1e6, "\u00a0MB"], [1e3, "\u00a0kB"], [1, "\u00a0B"]];
const SHORT_TIMES = [[1, "\u00a0s"], [1e-3, "\u00a0ms"], [1e-6, "\u00a0µs"]];
const TIMES = [[86400, "\u00a0d"], [3600, "\u00a0h"], [60, "\u00a0min"], ...SHORT_TIMES];

export const bytes = n => scaled(n, BYTES);
export const duration = s => s === 0 ? "0\u00a0s" : scaled(s, TIMES);
export const shortCount = n => scaled(n, [[1e9, "G"], [1e6, "M"], [1e3, "k"], [1, ""]]);
export const ago = ms => `${duration(Math.max(Math.round(ms / 1000), 1))} ago`;

const two = n => String(n).padStart(2, "0");

// In the browser's time zone.
export function clock(ms, withSeconds = true) {
  const at = new Date(ms);
  return [at.getHours(), at.getMinutes(), ...withSeconds ? [at.getSeconds()] : []].map(two).join(":");
}
export function date(ms) {
  const at = new Date(ms);
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
}

// A decimal ID as etcdctl prints it.
export const leaseId = id => BigInt.asUintN(64, BigInt(id)).toString(16).padStart(16, "0");
