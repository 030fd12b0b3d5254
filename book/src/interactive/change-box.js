"use strict";
(() => {
  // book/interactive/change.ts
  var COMMAND = /node scripts\/lesson\.mjs ([\w -]+)|npm run mine -- ([\d.]+) --as solution/;
  function changeOf(difference) {
    const [head = "", ...lines] = difference.trimEnd().split("\n");
    const without = (sign) => lines.filter((line) => !line.startsWith(sign)).map((line) => `${line.slice(1)}
`).join("");
    return { path: head.replace(/^--- /, ""), before: without("+"), after: without("-") };
  }
  function failuresIn(report) {
    return [...report.matchAll(/^ {2}(ok|FAIL|later) +.*?: (.*)$/gm)].flatMap(
      ([, verdict, saw = ""], i) => verdict === "FAIL" ? [{ check: i + 1, saw }] : []
    );
  }

  // book/interactive/controls.ts
  function button(label, act) {
    const element = document.createElement("button");
    element.type = "button";
    element.textContent = label;
    element.addEventListener("click", act);
    return element;
  }
  function row(...elements) {
    const element = document.createElement("div");
    element.className = "controls";
    element.append(...elements);
    return element;
  }

  // book/interactive/runner.ts
  var LIMIT = 90;
  var MISSING = "The toys could not be loaded: `npm run book` puts them beside the pages. The command above runs the same in a terminal.";
  var LATE = `No end after ${LIMIT} s, so the run was stopped. Does your change make a loop that never ends, or very much more work?`;
  var address;
  function loaded() {
    if (address !== void 0) return Promise.resolve(address);
    return new Promise((resolve) => {
      const script = document.createElement("script");
      script.src = `${path_to_root}toys/worker.js`;
      script.addEventListener("error", () => resolve(void 0));
      script.addEventListener("load", () => {
        const text = new Blob([globalThis.murmurationToys ?? ""], { type: "text/javascript" });
        resolve(address ??= URL.createObjectURL(text));
      });
      document.head.append(script);
    });
  }
  async function outcomeOf(order, signal) {
    let worker;
    let timer;
    const outcome = await new Promise((resolve) => {
      const stop = (why) => resolve({ kind: "stopped", why });
      const begin = (from) => {
        if (from === void 0) return stop(MISSING);
        if (signal.aborted) return;
        timer = setTimeout(stop, LIMIT * 1e3, LATE);
        worker = new Worker(from);
        worker.addEventListener("message", ({ data }) => resolve(data));
        worker.addEventListener("error", ({ message }) => stop(`The run broke off: ${message}.`));
        worker.postMessage(order);
      };
      signal.addEventListener("abort", () => stop("You have stopped the run."));
      loaded().then(begin).catch(
        () => stop("This browser starts no worker here. The command above runs in a terminal.")
      );
    });
    clearTimeout(timer);
    worker?.terminate();
    return outcome;
  }

  // book/interactive/change-box.ts
  var LONG = 1e4;
  function made(name, className, ...children) {
    const element = document.createElement(name);
    element.className = className;
    element.append(...children);
    return element;
  }
  var CHECKS = {
    label: "The check that fails, and what it sees",
    of: ({ text }) => failuresIn(text).map(({ check, saw }) => `check ${check}: ${saw.replace(/;.*/, "")}`).join("; ") || "none fails"
  };
  function askedIn(box) {
    const claims = [...box.innerHTML.matchAll(/<!-- changed: .+?: (\w+) \S+ \S+ \((.+)\) -->/g)];
    if (claims.length === 0) return [CHECKS];
    return claims.map(([, measure = "", label = ""]) => ({
      label,
      of: ({ measures }) => {
        const value = (measures[measure] ?? NaN) * (label.endsWith("%") ? 100 : 1);
        if (value === Infinity) return "never";
        return Number.isNaN(value) ? "no figure" : value.toLocaleString("en-US");
      }
    }));
  }
  function flush(lines) {
    const indents = lines.match(/^ *(?=\S)/gm) ?? [""];
    const least = Math.min(...indents.map(({ length }) => length));
    return lines.replace(new RegExp(`^ {${least}}`, "gm"), "").trimEnd();
  }
  function editor({ path, before, after }) {
    const lines = made("textarea", "");
    lines.rows = 1;
    lines.spellcheck = false;
    lines.placeholder = "(nothing: the line is taken out)";
    for (const help of ["autocapitalize", "autocomplete", "autocorrect"])
      lines.setAttribute(help, "off");
    const fit = () => {
      lines.style.height = "auto";
      lines.style.height = `${lines.scrollHeight + 2}px`;
    };
    const put = (text) => {
      lines.value = flush(text);
      fit();
    };
    put(after);
    lines.addEventListener("input", fit);
    const element = made(
      "div",
      "editor",
      made("div", "caption", "Original code in ", made("span", "path", path)),
      made("div", "was", flush(before)),
      made("label", "", made("span", "caption", "Replacement (you can edit this)"), lines),
      row(
        button("Use the original", () => put(before)),
        button("The book's change", () => put(after))
      )
    );
    new ResizeObserver(() => requestAnimationFrame(fit)).observe(element);
    return [element, lines];
  }
  function prediction({ label, of }) {
    const guess = made("input", "");
    guess.autocomplete = "off";
    const result = made("span", "result", "–");
    const element = made(
      "fieldset",
      "",
      made("legend", "", label),
      made("label", "", made("span", "caption", "Your prediction"), guess),
      made("div", "", made("span", "caption", "Your run"), result)
    );
    return {
      element,
      show(printed) {
        result.textContent = printed === void 0 ? "–" : of(printed);
        const predicted = guess.value === "" ? "" : ` You predicted ${guess.value}.`;
        return ` ${label}: ${result.textContent}.${predicted}`;
      }
    };
  }
  function printout(command, { text, figure }) {
    const drawn = made("div", "");
    drawn.innerHTML = figure;
    const code = made("code", "language-console hljs", `$ ${command}
${text}`);
    code.classList.toggle("report", command.startsWith("npm run mine"));
    return [made("pre", "", code), drawn];
  }
  function enliven(box) {
    const difference = box.querySelector("code.language-diff");
    const command = COMMAND.exec(box.textContent)?.[0];
    if (difference === null || command === void 0) return;
    const change = changeOf(difference.textContent);
    const [edited, lines] = editor(change);
    const predictions = askedIn(box).map(prediction);
    const go = made("button", "go", "Run");
    const status = made("p", "status");
    status.setAttribute("role", "status");
    const shown = made("div", "printed");
    const form = made("form", "trial", ...predictions.map(({ element }) => element));
    form.append(row(go, status), shown);
    let running;
    async function run(typed) {
      running = new AbortController();
      go.textContent = "Stop";
      status.className = "status";
      status.textContent = "Running …";
      for (const each of predictions) each.show(void 0);
      shown.replaceChildren();
      const hint = setTimeout(() => {
        status.textContent = "Still running. You can wait, or press Stop.";
      }, LONG);
      const order = { ...change, after: `${lines.value}
`, command: typed };
      const outcome = await outcomeOf(order, running.signal);
      clearTimeout(hint);
      running = void 0;
      go.textContent = "Run";
      if (outcome.kind === "stopped") {
        status.className = "status stopped";
        status.textContent = outcome.why;
        return;
      }
      const heard = predictions.map((each) => each.show(outcome));
      status.replaceChildren("Done.", made("span", "heard", ...heard));
      shown.replaceChildren(...printout(typed, outcome));
    }
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      if (running === void 0) void run(command);
      else running.abort();
    });
    lines.addEventListener("keydown", ({ key, ctrlKey, metaKey }) => {
      if (key === "Enter" && (ctrlKey || metaKey)) form.requestSubmit();
    });
    difference.parentElement?.classList.add("on-paper");
    difference.parentElement?.after(edited);
    box.insertBefore(form, box.querySelector(":scope > details"));
  }
  for (const box of document.querySelectorAll("main .change")) enliven(box);
})();
