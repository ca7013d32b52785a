// A line over time, with axes. The pointer or the arrow keys pick a sample to read.
import {html, show, svg} from "./dom.js";
import {clock} from "./format.js";

const SPAN_MS_MIN = 60000;
const GAP_MS = 20000; // samples further apart are not joined
const TICKS_MS = [20, 30, 60, 120, 300, 600, 900].map(s => s * 1000);

// The lowest round number that is at least `peak`, and whose half is round too.
function ceiling(peak) {
  const unit = 10 ** Math.floor(Math.log10(peak));
  return unit * [1, 2, 3, 4, 6, 8, 10].find(factor => factor * unit >= peak * 0.999999);
}

function valueAxis(top, format) {
  return [0, 0.5, 1].flatMap(share => {
    const y = `${100 - 100 * share}%`;
    return [
      svg("line", {class: "rule", x2: "100%", y1: y, y2: y}),
      svg("text", {x: -6, y, dy: "0.32em", "text-anchor": "end"}, share ? format(top * share) : "0"),
    ];
  });
}

function timeAxis(from, to) {
  const step = TICKS_MS.find(ms => (to - from) / ms <= 4.1) ?? TICKS_MS.at(-1);
  const nodes = [];
  for (let at = Math.ceil(from / step) * step; at <= to; at += step) {
    const share = (at - from) / (to - from), x = `${100 * share}%`;
    nodes.push(svg("line", {class: "rule", x1: x, x2: x, y1: "100%", y2: "104%"}),
      svg("text", {x, y: "100%", dy: "1.5em", "text-anchor": share > 0.93 ? "end" : "middle"}, clock(at, step < 60000)));
  }
  return nodes;
}

// Lists of "x,y" in a box of 100 by 100. A sample without a value leaves a gap.
function runsOf(samples, column, place) {
  const runs = [];
  samples.forEach((sample, i) => {
    if (sample[column] === null) return;
    const before = samples[i - 1];
    if (!before || before[column] === null || sample.at - before.at > GAP_MS) runs.push([]);
    runs.at(-1).push(place(sample).map(n => n.toFixed(2)));
  });
  return runs;
}

// `column` names the samples' field, and `floor` is the lowest top of the axis. Samples have `at`, in
// milliseconds since 1970. `note` describes one sample further.
export function chart({title, column, format, axisFormat = format, floor, note = () => ""}) {
  let samples = [], pickedAt = null;
  const reading = html("p", {class: "figure"});
  const plot = svg("svg", {class: "plot", "aria-hidden": true});
  const frame = html("div", {class: "chart", tabindex: 0, role: "slider", "aria-label": `${title} over time`}, plot);

  const bounds = () => {
    const to = samples.at(-1)?.at ?? Date.now();
    return [Math.min(samples[0]?.at ?? to, to - SPAN_MS_MIN), to];
  };
  const pickedIndex = () => pickedAt === null ? samples.length - 1 : samples.findLastIndex(s => s.at <= pickedAt);

  function draw() {
    const [from, to] = bounds();
    const top = ceiling(Math.max(floor, ...samples.map(s => s[column])));
    const place = sample => [100 * (sample.at - from) / (to - from), 100 - 100 * sample[column] / top];
    const runs = runsOf(samples, column, place);
    const sample = samples[pickedIndex()], picked = pickedAt !== null && sample;
    const x = picked && `${place(sample)[0]}%`;
    show(plot, valueAxis(top, axisFormat),
      svg("svg", {viewBox: "0 0 100 100", preserveAspectRatio: "none"},
        svg("path", {class: "area", d: runs.map(run => `M${run[0][0]},100 L${run.join(" ")} V100`).join(" ")}),
        svg("path", {class: "line", d: runs.map(run => `M${run[0]} L${run.join(" ")}`).join(" ")})),
      timeAxis(from, to), picked && svg("line", {class: "cursor", x1: x, x2: x, y2: "100%"}));
    const remark = !sample ? "measuring" : sample[column] === null ? "idle" : note(sample);
    show(reading, format(sample?.[column]), " ",
      html("small", {}, [remark, picked && `at ${clock(sample.at)}`].filter(Boolean).join(" · ")));
    frame.ariaValueMax = samples.length;
    frame.ariaValueNow = pickedIndex() + 1;
    frame.ariaValueText = reading.textContent;
  }

  function pick(index) {
    pickedAt = index === null ? null : samples[Math.max(0, Math.min(index, samples.length - 1))]?.at ?? null;
    draw();
  }
  frame.onpointermove = event => {
    const box = frame.getBoundingClientRect(), [from, to] = bounds();
    const at = from + (to - from) * (event.clientX - box.left) / box.width;
    pick(samples.findLastIndex(s => s.at <= at));
  };
  frame.onpointerleave = frame.onblur = () => pick(null);
  frame.onkeydown = event => {
    const step = {ArrowLeft: -1, ArrowRight: 1, PageDown: -12, PageUp: 12, Home: -Infinity, End: Infinity}[event.key];
    if (!step || event.altKey) return;
    event.preventDefault();
    pick(pickedIndex() + step);
  };

  return {
    node: html("section", {class: "card"}, html("h2", {}, title), reading, frame),
    update(newSamples) {
      samples = newSamples;
      draw();
    },
  };
}
