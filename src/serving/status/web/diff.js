// The difference between two lists of lines, in bounded time.

const CELLS_MAX = 4e6; // of the table of common subsequences
const CONTEXT = 3;

// Yields [sign, index in `a`, index in `b`] for the lines between the common start and the common end.
// If those are too many to align, all of `a` count as removed and all of `b` as added.
function* align(a, b, start, n, m) {
  const width = m + 1, fits = (n + 1) * width <= CELLS_MAX;
  const common = new Uint16Array(fits ? (n + 1) * width : 0); // [i, j]: of the rests from i and j on
  for (let i = n - 1; fits && i >= 0; i--) {
    for (let j = m - 1; j >= 0; j--) {
      const at = i * width + j;
      common[at] = a[start + i] === b[start + j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
  }
  for (let i = 0, j = 0; i < n || j < m;) {
    const both = i < n && j < m;
    if (fits && both && a[start + i] === b[start + j]) yield [" ", start + i++, start + j++];
    else if (both ? !fits || common[(i + 1) * width + j] >= common[i * width + j + 1] : i < n) yield ["-", start + i++, null];
    else yield ["+", null, start + j++];
  }
}

// Returns [sign, index in `a`, index in `b`] for the changed lines and their neighbours. The sign is
// "+", "-", " ", or "…" where unchanged lines are left out. Empty if the lists are equal.
export function diff(a, b) {
  const shorter = Math.min(a.length, b.length);
  let start = 0, end = 0;
  while (start < shorter && a[start] === b[start]) start++;
  while (end < shorter - start && a.at(-1 - end) === b.at(-1 - end)) end++;
  if (a.length === b.length && start === shorter) return [];

  // One line more than is shown, so that the gap is noticed below.
  const same = (count, i, j) => Array.from({length: count}, (_, k) => [" ", i + k, j + k]);
  const before = Math.min(start, CONTEXT + 1);
  const lines = [
    ...same(before, start - before, start - before),
    ...align(a, b, start, a.length - start - end, b.length - start - end),
    ...same(Math.min(end, CONTEXT + 1), a.length - end, b.length - end),
  ];
  const isShown = i => lines.slice(Math.max(i - CONTEXT, 0), i + CONTEXT + 1).some(([sign]) => sign !== " ");
  return lines.flatMap((line, i) => isShown(i) ? [line] : i === 0 || isShown(i - 1) ? [["…"]] : []);
}
