// The findings of `distrikv status`, with a line for each of their parts. Consequences are folded under their cause.

import { badge, banner, h } from "../dom.js";

/** @type {Record<Finding["severity"], [string, import("../dom.js").Tone]>} */
const SEVERITIES = {
  critical: ["Critical", "bad"],
  problem: ["Problem", "bad"],
  warning: ["Warning", "warning"],
  notice: ["Notice", "info"],
};

/** @param {Finding["actions"][number]} action */
function step({ text, command, note, risk }) {
  return h("li", {}, risk === "data_loss" && badge("bad", "Can lose data"), text,
    command && h("div", {}, h("code", {}, command)),
    note && h("div", { class: "muted" }, `(${note})`));
}

/** @param {string} label @param {string[]} sentences */
function part(label, sentences) {
  return sentences.length > 0 ? [h("dt", {}, label), h("dd", {}, ...sentences.map((text) => h("div", {}, text)))] : [];
}

/** @param {Finding[]} findings */
function included(findings) {
  if (findings.length === 0) return [];
  return [h("dt", {}, "Includes"), h("dd", {}, h("details", {}, h("summary", {}, `${findings.length} findings`),
    ...findings.map(({ what, code }) => h("div", {}, what, " ", h("span", { class: "tag" }, code)))))];
}

/** @param {Finding} finding @param {Finding[]} consequences */
function findingBanner({ code, severity, what, details, impact, automatic, actions }, consequences) {
  const [title, tone] = SEVERITIES[severity];
  const steps = actions.length > 0 ? [h("dt", {}, "To do"), h("dd", {}, h("ol", {}, ...actions.map(step)))] : [];
  return h("dl", { class: `banner finding ${tone}`, "data-id": code },
    h("dt", {}, title), h("dd", {}, h("b", {}, what), " ", h("span", { class: "tag" }, code)),
    ...part("Details", details), ...part("Impact", impact), ...part("Automatic", automatic), ...steps, ...included(consequences));
}

/**
 * A cause takes the place of its worst consequence.
 * @param {ClusterReport} report
 */
function banners({ findings, causes }) {
  return findings.flatMap((finding) => {
    const cause = causes[finding.cause ?? -1];
    if (!cause) return findingBanner(finding, []);
    const consequences = findings.filter((other) => other.cause === finding.cause);
    return consequences[0] === finding ? findingBanner(cause, consequences) : [];
  });
}

/** @param {ClusterReport} report */
export function diagnosis(report) {
  return [
    report.writable && report.findings.length === 0 && banner("good", h("b", {}, "All is well. "), "There is nothing to do."),
    ...banners(report),
    report.nodes.length > 1 && report.problems.length > 0 &&
      h("div", { class: "muted", id: "healing" }, ...report.healing.summary.map((line) => h("p", {}, line))),
  ];
}
