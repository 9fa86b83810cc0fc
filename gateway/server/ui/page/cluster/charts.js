// Live charts of the last five minutes, drawn by Chart.js. The history starts when the page is opened.

import { onSignOut } from "../api.js";
import { card, h, patch } from "../dom.js";
import { clock, compact } from "../format.js";

/** @typedef {{timeMs: number, [field: string]: number | null}} Sample */
/** @typedef {{field: string, label: string, color: string}} Series The color is a CSS variable and class. */
/** @typedef {{gapMs?: number, precision?: number}} ChartStyle `precision`: the most decimals on the vertical axis. */

const SHORTEST_MS = 30_000;
const LONGEST_MS = 300_000;
/** Lines are not drawn across a longer time without samples. */
const GAP_MS = 10_000;

/** @param {string} name */
const themeColor = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

/** @param {string} unit @param {ChartStyle} style */
function chartOptions(unit, { gapMs = GAP_MS, precision }) {
  const font = { size: 11, family: getComputedStyle(document.body).fontFamily };
  const ticks = { color: () => themeColor("muted"), maxRotation: 0, maxTicksLimit: 5, font };
  const frame = { border: { display: false } }; // Chart.js 4; version 3 has grid.drawBorder
  return {
    animation: false,
    maintainAspectRatio: false,
    spanGaps: gapMs,
    interaction: { mode: "index", intersect: false },
    elements: { point: { radius: 0 }, line: { borderWidth: 1.75 } },
    scales: {
      x: {
        ...frame,
        type: "linear",
        grid: { display: false, drawBorder: false },
        ticks: { ...ticks, count: 3, align: "inner", callback: clock },
      },
      y: {
        ...frame,
        min: 0,
        suggestedMax: 1,
        grid: { color: () => themeColor("line"), drawBorder: false, drawTicks: false },
        ticks: { ...ticks, padding: 6, callback: compact, precision },
      },
    },
    plugins: {
      legend: { display: false },
      tooltip: {
        callbacks: {
          title: (/** @type {{parsed: {x: number}}[]} */ items) => items[0] && clock(items[0].parsed.x),
          label: (/** @type {{parsed: {y: number}, dataset: ChartDataset}} */ item) =>
            ` ${item.dataset.label}: ${compact(item.parsed.y)} ${unit}`,
        },
      },
    },
  };
}

export class LiveChart {
  /** @type {Sample[]} */
  #samples = [];
  #legend = h("div", { class: "legend" });
  #series;
  #chart;

  /** @param {string} title @param {string} unit @param {Series[]} series @param {ChartStyle} style */
  constructor(title, unit, series, style = {}) {
    const canvas = h("canvas", { role: "img", "aria-label": `${title} over time` });
    this.element = card(title, h("span", { class: "muted" }, unit), this.#legend, h("div", { class: "plot" }, canvas));
    this.element.dataset.id = title; // so patch() never takes it for another card
    this.#series = series;
    const datasets = series.map(({ label, color }, index) => ({
      label,
      data: [],
      fill: index === 0,
      borderColor: () => themeColor(color),
      backgroundColor: () => `${themeColor(color)}1f`,
    }));
    this.#chart = new Chart(canvas, { type: "line", data: { datasets }, options: chartOptions(unit, style) });
    onSignOut(() => this.#chart.destroy());
  }

  clear() {
    this.#samples = [];
  }

  /** @param {Sample} last @param {boolean} isLowerBound */
  add(last, isLowerBound = false) {
    const recent = this.#samples.filter(({ timeMs }) => timeMs < last.timeMs && timeMs >= last.timeMs - LONGEST_MS);
    const samples = (this.#samples = [...recent, last]);
    this.#series.forEach(({ field }, index) => {
      this.#chart.data.datasets[index].data = samples.map((sample) => ({ x: sample.timeMs, y: sample[field] }));
    });
    this.#chart.options.scales.x.min = Math.min(samples[0].timeMs, last.timeMs - SHORTEST_MS);
    this.#chart.options.scales.x.max = last.timeMs;
    this.#chart.update();
    patch(this.#legend, isLowerBound && h("span", {}, "At least:"), ...this.#series.map(({ field, label, color }) => {
      const value = last[field];
      return h("span", {}, h("i", { class: `swatch ${color}` }), `${label} `, h("b", {}, value === null ? "–" : compact(value)));
    }));
  }
}

export class Charts {
  #charts = [
    new LiveChart("Throughput", "operations/s", [
      { field: "reads", label: "Reads", color: "c0" },
      { field: "writes", label: "Writes", color: "c1" },
      { field: "errors", label: "Errors", color: "bad" },
    ]),
    new LiveChart("Latency", "ms", [
      { field: "p50", label: "Median", color: "c0" },
      { field: "p99", label: "99th percentile", color: "c2" },
    ]),
    new LiveChart("Replication lag", "events", [{ field: "lag", label: "Slowest replica", color: "c3" }]),
  ];
  element = h("div", { class: "charts" }, ...this.#charts.map((chart) => chart.element));

  /** @param {Sample} sample */
  add(sample) {
    for (const chart of this.#charts) chart.add(sample);
  }
}
