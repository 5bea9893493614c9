// Measures the report in each frame, and replaces the document with the result as JSON.
"use strict";

function box(element) {
  const { left, right, top, bottom } = element.getBoundingClientRect();
  return { left, right, top, bottom };
}

// The box of the text itself, which may overflow its element.
function label(element) {
  const range = element.ownerDocument.createRange();
  range.selectNodeContents(element);
  return { text: element.textContent, ...box(element.tagName === "text" ? element : range) };
}

function measure(frame) {
  const page = frame.contentDocument;
  const style = (element) => frame.contentWindow.getComputedStyle(element);
  const all = (parent, selector) => Array.from(parent.querySelectorAll(selector));
  const bar = (shape) => ({ paint: shape.getAttribute("class"), fill: style(shape).fill, ...box(shape) });
  return {
    overflow: page.documentElement.scrollWidth - page.documentElement.clientWidth,
    background: style(page.body).backgroundColor,
    rows: all(page, ".row:not(.axis)").map((row) => ({
      name: label(row.querySelector(".name")),
      note: row.querySelector(".note").textContent,
      track: box(row.querySelector("svg")),
      bars: all(row, "svg > :not(.grid)").map(bar),
    })),
    labels: all(page, ".timeline :is(h3, .name, .note, text, li)").map(label).filter((one) => one.right > one.left),
    legend: all(page, ".legend rect").map(bar),
  };
}

addEventListener("load", () => {
  const pages = Array.from(document.querySelectorAll("iframe"), measure);
  document.body.textContent = JSON.stringify(pages).replace(/[<>&]/g, (char) => `\\u00${char.charCodeAt(0).toString(16)}`);
});
