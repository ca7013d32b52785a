// The shortest difference between two lists of lines, in bounded time: E. Myers, "An O(ND) Difference
// Algorithm and Its Variations", 1986.

const EDITS_MAX = 4000, STEPS_MAX = 1e8; // the search keeps EDITS_MAX² / 2 numbers
const CONTEXT = 3;

// In round d, entry i is the furthest index of `a` that d edits reach, i of which are removals.
// The last edit on the way there is an addition, or else a removal.
const isAddition = (before, i) => i === 0 || (i < before.length && before[i - 1] < before[i]);

// Returns the rounds up to the one that reaches the end of both lists; null if that takes too long.
function search(a, b) {
  const rounds = [];
  for (let d = 0, steps = 0; d <= EDITS_MAX && steps < STEPS_MAX; d++) {
    const before = rounds.at(-1) ?? [0], round = new Int32Array(d + 1);
    rounds.push(round);
    for (let i = 0; i <= d; i++) {
      let x = isAddition(before, i) ? before[i] : before[i - 1] + 1, y = x - 2 * i + d;
      for (; x < a.length && y < b.length && a[x] === b[y]; steps++) x++, y++;
      round[i] = x;
      if (x === a.length && y === b.length) return rounds;
    }
  }
  return null;
}

// Returns for each line of `a` its partner in `b`, or -1; null if the search has given up.
function partnersOf(a, b) {
  // A line that the other side lacks has no partner, and need not be searched.
  const numbers = new Map(a.map((line, i) => [line, i])), ofB = new Set(b);
  const inA = [...a.keys()].filter(i => ofB.has(a[i])), inB = [...b.keys()].filter(j => numbers.has(b[j]));
  const rounds = search(Int32Array.from(inA, i => numbers.get(a[i])), Int32Array.from(inB, j => numbers.get(b[j])));
  if (!rounds) return null;
  const partners = new Int32Array(a.length).fill(-1);
  for (let d = rounds.length - 1, i = (inA.length - inB.length + d) / 2; d >= 0; d--) {
    const before = rounds[d - 1] ?? [0], adds = isAddition(before, i);
    for (let x = adds ? before[i] : before[i - 1] + 1; x < rounds[d][i]; x++) partners[inA[x]] = inB[x - 2 * i + d];
    if (!adds) i--;
  }
  return partners;
}

// Returns [sign, index in `a`, index in `b`] for the changed lines and their neighbours. The sign is
// "+", "-", " ", or "…" where unchanged lines are left out. Empty if the lists are equal, and null if
// they differ in too many places.
export function diff(a, b) {
  const partners = partnersOf(a, b), lines = [];
  if (!partners) return null;
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    lines.push(partners[i] === -1 ? ["-", i++, null] : partners[i] === j ? [" ", i++, j++] : ["+", null, j++]);
  }
  const isShown = new Uint8Array(lines.length);
  lines.forEach(([sign], i) => sign !== " " && isShown.fill(1, Math.max(i - CONTEXT, 0), i + CONTEXT + 1));
  return isShown.includes(1) ? lines.flatMap((line, i) => isShown[i] ? [line] : i === 0 || isShown[i - 1] ? [["…"]] : []) : [];
}
