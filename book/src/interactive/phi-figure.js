"use strict";
(() => {
  // src/base/assert.ts
  var Bug = class extends Error {
    name = "Bug";
  };
  function assert(holds, belief) {
    if (!holds) throw new Bug(`assertion failed: ${belief}`);
  }
  function at(list, index) {
    const value = list[index];
    if (value === void 0)
      throw new Bug(`index ${index} is out of bounds for length ${list.length}`);
    return value;
  }

  // src/base/math.ts
  var LN2 = 0.6931471805599453;
  function ln(x2) {
    assert(x2 > 0 && Number.isFinite(x2), "ln(x) needs x > 0");
    let power = 0;
    let mantissa = x2;
    while (mantissa > 1.4142135623730951) {
      mantissa /= 2;
      power++;
    }
    while (mantissa < 0.7071067811865476) {
      mantissa *= 2;
      power--;
    }
    const z = (mantissa - 1) / (mantissa + 1);
    const square = z * z;
    let sum = 0;
    for (let odd = 25; odd >= 1; odd -= 2) sum = sum * square + 1 / odd;
    return power * LN2 + 2 * z * sum;
  }
  function exp(x2) {
    assert(x2 >= -700 && x2 <= 700, "exp(x) needs -700..700");
    const power = Math.round(x2 / LN2);
    const rest = x2 - power * LN2;
    let sum = 1;
    for (let n = 16; n >= 1; n--) sum = 1 + rest * sum / n;
    const step = power < 0 ? 0.5 : 2;
    for (let i = Math.abs(power); i > 0; i--) sum *= step;
    return sum;
  }

  // src/base/random.ts
  var WARM_UP = 12;
  var Random = class _Random {
    seed;
    a;
    b;
    c;
    counter = 1;
    constructor(seed2, a, b, c) {
      this.seed = seed2;
      this.a = a;
      this.b = b;
      this.c = c;
      for (let i = 0; i < WARM_UP; i++) this.bits();
    }
    /** @param seed any integer; only its low 53 bits count */
    static from(seed2) {
      const low = seed2 >>> 0;
      const high = Math.floor(seed2 / 4294967296) >>> 0;
      return new _Random(scramble(low, high), low, high, 2654435769);
    }
    /** A generator for one purpose. Its numbers do not depend on how many this one has drawn. */
    fork(purpose) {
      let hash = this.seed;
      for (let i = 0; i < purpose.length; i++) hash = scramble(hash, purpose.charCodeAt(i));
      return new _Random(hash, hash, this.seed, purpose.length);
    }
    /** 32 random bits as an unsigned integer. */
    bits() {
      const sum = this.a + this.b + this.counter | 0;
      this.counter = this.counter + 1 | 0;
      this.a = this.b ^ this.b >>> 9;
      this.b = this.c + (this.c << 3) | 0;
      this.c = (this.c << 21 | this.c >>> 11) + sum | 0;
      return sum >>> 0;
    }
    /** An integer in [0, below); `below` is in 1..2^32. */
    int(below) {
      assert(below >= 1 && below <= 4294967296, "int() needs 1..2^32");
      return Math.floor(this.bits() / 4294967296 * below);
    }
    /** A number in [from, to), with 32 bits of resolution. */
    between(from, to) {
      return from + this.bits() / 4294967296 * (to - from);
    }
    pick(list) {
      return at(list, this.int(list.length));
    }
    /** Fisher-Yates, in place. */
    shuffle(list) {
      for (let i = list.length - 1; i > 0; i--) {
        const j = this.int(i + 1);
        const held = at(list, i);
        list[i] = at(list, j);
        list[j] = held;
      }
    }
    /** Up to `count` different elements, in random order. */
    sample(list, count) {
      const pool = [...list];
      const taken = Math.min(count, pool.length);
      for (let i = 0; i < taken; i++) {
        const j = i + this.int(pool.length - i);
        const held = at(pool, i);
        pool[i] = at(pool, j);
        pool[j] = held;
      }
      return pool.slice(0, taken);
    }
  };
  function scramble(a, b) {
    let h = Math.imul(a ^ Math.imul(b, 3432918353), 2246822507);
    h = Math.imul(h ^ h >>> 13, 3266489909);
    h = Math.imul(h ^ h >>> 16 ^ b, 2246822507);
    h = Math.imul(h ^ h >>> 13, 3266489909);
    return (h ^ h >>> 16) >>> 0;
  }

  // src/gossip/probes/phi.ts
  var LN10 = 2.302585092994046;
  var PHI_MAX = 25.5;
  var FAR_OUT = 25.3;
  function phiOf(y2) {
    const u = y2 * (1.5976 + 0.070566 * y2 * y2);
    if (u > FAR_OUT * LN10) return PHI_MAX;
    if (u < -30) return 0;
    return u > 30 ? u / LN10 : ln(1 + exp(u)) / LN10;
  }
  var TICKS = 10;
  var Window = class {
    /** A ring; bounded by the window's size. */
    samples;
    next = 0;
    sum = 0;
    squares = 0;
    count = 0;
    constructor(size) {
      this.samples = new Float64Array(size);
    }
    add(interval) {
      const sample = Math.min(94e4, Math.round(interval * TICKS));
      const former = this.samples[this.next] ?? 0;
      this.sum += sample - former;
      this.squares += sample * sample - former * former;
      this.samples[this.next] = sample;
      this.next = (this.next + 1) % this.samples.length;
      this.count = Math.min(this.count + 1, this.samples.length);
    }
    get mean() {
      return this.sum / this.count / TICKS;
    }
    get deviation() {
      const mean = this.sum / this.count;
      const variance = this.squares / this.count - mean * mean;
      return Math.sqrt(Math.max(0, variance)) / TICKS;
    }
  };
  var OUTAGE = 10;
  var Accrual = class {
    settings;
    prior;
    window;
    /** When the last sign of life came, and the last answer to a steady probe. */
    lastArrival;
    lastSteady;
    /**
     * @param prior the interval to expect before any was seen; it counts as two samples
     * @param apart how far these lie from it, as a share
     */
    constructor(settings, prior, now, apart = 0.25) {
      this.settings = settings;
      this.prior = prior;
      this.window = new Window(settings.phiWindow);
      this.lastArrival = now;
      this.lastSteady = now;
      this.window.add(prior * (1 - apart));
      this.window.add(prior * (1 + apart));
    }
    /** The first steady answer: what came before was no interval. */
    begin(now) {
      this.lastArrival = now;
      this.lastSteady = now;
    }
    /** A steady answer arrived. */
    arrive(now) {
      const interval = now - this.lastSteady;
      this.lastArrival = now;
      this.lastSteady = now;
      if (interval > 0 && interval < this.prior * OUTAGE) this.window.add(interval);
    }
    /** The silence ends, by another first-hand sign of life; but that is no steady interval. */
    touch(now) {
      this.lastArrival = now;
    }
    /** When the next is to be expected. */
    get expectedAt() {
      return this.lastArrival + this.window.mean;
    }
    phi(now) {
      const deviation = Math.max(this.settings.phiFloor, this.window.deviation);
      return phiOf((now - this.expectedAt - this.settings.phiPause) / deviation);
    }
    /** When phi will reach the threshold, if nothing arrives. */
    reaches(deviations) {
      const deviation = Math.max(this.settings.phiFloor, this.window.deviation);
      return this.expectedAt + this.settings.phiPause + deviations * deviation;
    }
    /** This process stood still: the silence was ours. */
    shift(by) {
      this.lastArrival += by;
      this.lastSteady += by;
    }
  };

  // src/base/described.ts
  function described(value) {
    switch (typeof value) {
      case "undefined":
        return "undefined";
      case "number":
      case "bigint":
      case "boolean":
        return `the ${typeof value} ${value}`;
      case "object":
        if (value === null) return "null";
        return "then" in value ? "a promise (missing await?)" : "an object";
      default:
        return `a ${typeof value}`;
    }
  }

  // src/base/nearest.ts
  function nearest(given, names) {
    let best;
    let least = Math.floor(Math.max(given.length, 3) / 3) + 1;
    for (const name of names) {
      if (Math.abs(given.length - name.length) >= least) continue;
      const distance = editDistance(given.toLowerCase(), name.toLowerCase());
      if (distance < least) {
        least = distance;
        best = name;
      }
    }
    return best;
  }
  function editDistance(a, b) {
    let above = Array.from({ length: b.length + 1 }, (_, column) => column);
    for (let row2 = 1; row2 <= a.length; row2++) {
      const current = [row2];
      for (let column = 1; column <= b.length; column++) {
        const swap = (above[column - 1] ?? 0) + (a[row2 - 1] === b[column - 1] ? 0 : 1);
        const drop = (above[column] ?? 0) + 1;
        const add = (current[column - 1] ?? 0) + 1;
        current.push(Math.min(swap, drop, add));
      }
      above = current;
    }
    return above[b.length] ?? 0;
  }

  // src/base/settings.ts
  function settle(declarations, given) {
    const problems = Object.keys(given).filter((name) => findKey(declarations, name) === void 0).map((name) => unknownSetting(declarations, name));
    const values = {};
    for (const [key, setting] of Object.entries(declarations)) {
      values[key] = setting.default;
      let validName;
      for (const name of acceptedNames(key, setting)) {
        if (given[name] === void 0) continue;
        const read = readValue(setting, given[name]);
        const conflicts = validName !== void 0 && JSON.stringify(read.value) !== JSON.stringify(values[key]);
        const problem = read.problem ?? (conflicts ? conflictWith(validName ?? key) : void 0);
        if (problem === void 0) [values[key], validName] = [read.value, name];
        else problems.push({ setting: name, says: `${name}: ${problem}` });
      }
    }
    return { values, problems };
  }
  function conflictWith(documented) {
    return `is a deprecated alias of ${documented}, which is set to a different value; remove one`;
  }
  function documentedName(key, { name }) {
    return name ?? key;
  }
  function acceptedNames(key, { name }) {
    return name === void 0 ? [key] : [name, key];
  }
  function documentedNames(declarations) {
    return Object.entries(declarations).map(([key, setting]) => documentedName(key, setting));
  }
  function findKey(declarations, name) {
    if (Object.hasOwn(declarations, name)) return name;
    return Object.keys(declarations).find((key) => declarations[key]?.name === name);
  }
  function validRange(setting) {
    switch (setting.kind) {
      case "number":
        return `${setting.min} to ${setting.max}${setting.unit === "" ? "" : ` ${setting.unit}`}`;
      case "text":
        return setting.shape;
      case "choice":
        return `one of ${setting.choices.join(", ")}`;
      case "flag":
        return "true or false";
      case "list":
        return `${setting.shape},...`;
    }
  }
  function readValue(setting, given) {
    switch (setting.kind) {
      case "number":
        return readNumber(setting, given);
      case "text":
        return readText(setting, given);
      case "choice": {
        const value = setting.choices.find((choice) => choice === given);
        return value === void 0 ? refuse(setting, given) : { value };
      }
      case "flag": {
        if (given === true || given === "true" || given === "1") return { value: true };
        return given === false || given === "false" || given === "0" ? { value: false } : refuse(setting, given);
      }
      case "list":
        return readList(setting, given);
    }
  }
  function readNumber(setting, given) {
    const value = typeof given === "string" && given.trim() !== "" ? Number(given) : given;
    if (typeof value !== "number" || !Number.isFinite(value)) return refuse(setting, given);
    if (setting.fraction !== true && !Number.isInteger(value))
      return refuse(setting, given, ", as an integer");
    return value < setting.min || value > setting.max ? refuse(setting, given) : { value };
  }
  function readText(setting, given) {
    const value = typeof given === "number" ? String(given) : given;
    if (typeof value !== "string") return refuse(setting, given);
    const problem = setting.problem?.(value);
    return problem === void 0 ? { value } : { value: setting.default, problem };
  }
  function readList(setting, given) {
    const parts = typeof given === "string" ? textsIn(given, setting.between) : given;
    if (!isTextList(parts)) return refuse(setting, given);
    for (const part of parts) {
      const problem = setting.problem?.(part);
      if (problem !== void 0) return { value: setting.default, problem };
    }
    return { value: parts };
  }
  function textsIn(list, between = ",") {
    const parts = list.split(between).map((part) => part.trim());
    return parts.filter((part) => part !== "");
  }
  function refuse(setting, given, more = "") {
    const what = given === null ? "has no value" : `${quoted(given)} is not valid`;
    const problem = `${what}; expected ${validRange(setting)}${more}`;
    return { value: setting.default, problem };
  }
  function quoted(given) {
    if (typeof given === "number") return String(given);
    if (typeof given === "function" || typeof given === "symbol") return described(given);
    try {
      return JSON.stringify(given);
    } catch {
      return described(given);
    }
  }
  function unknownSetting(declarations, key) {
    const near = suggestName(declarations, key);
    const hint = near === void 0 ? "" : `, did you mean ${near}?`;
    return { setting: key, says: `${key}: unknown setting${hint}` };
  }
  function suggestName(declarations, mistyped) {
    const near = nearest(mistyped, [...documentedNames(declarations), ...Object.keys(declarations)]);
    return near === void 0 ? void 0 : declarations[near]?.name ?? near;
  }
  function isTextList(value) {
    return Array.isArray(value) && value.every((part) => typeof part === "string");
  }

  // simulations/lessons/lesson.ts
  function lesson(name, about, options2, run) {
    return {
      name,
      about,
      options: options2,
      tell(given) {
        const { values, problems } = settle(options2, given);
        return problems.length > 0 ? { kind: "refused", problems } : { kind: "told", ...run(values) };
      }
    };
  }
  var seed = {
    kind: "number",
    unit: "",
    default: 7,
    min: 0,
    max: 4294967295,
    why: "all chance comes from it: the same seed is the same run"
  };
  function table(rows) {
    const widths = [];
    for (const row2 of rows) {
      row2.forEach((cell, i) => widths[i] = Math.max(widths[i] ?? 0, String(cell).length));
    }
    const line2 = (row2) => row2.map((cell, i) => padded(cell, widths[i] ?? 0, i)).join("  ");
    return rows.map((row2) => `${line2(row2).trimEnd()}
`).join("");
  }
  function padded(cell, width, column) {
    return column === 0 ? String(cell).padEnd(width) : String(cell).padStart(width);
  }
  function fixed(value, decimals = 1) {
    return value.toFixed(decimals);
  }
  var WIDTH = 60;
  function wrapped(text2, indent = 0) {
    const lines = [];
    let line2 = "";
    for (const word of text2.split(" ")) {
      const longer = line2 === "" ? word : `${line2} ${word}`;
      if (longer.length <= WIDTH - indent) line2 = longer;
      else {
        lines.push(line2);
        line2 = word;
      }
    }
    return [...lines, line2].join(`
${" ".repeat(indent)}`);
  }
  function page(sentences, rows, last) {
    const end = last === void 0 ? "" : `
${wrapped(last)}
`;
    return `${wrapped(sentences.join(" "))}

${table(rows)}${end}`;
  }

  // src/base/shown.ts
  var UNSEEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;
  function shown(text2) {
    return text2.replace(UNSEEN, (character) => {
      const code = character.codePointAt(0) ?? 0;
      return code > 65535 ? `\\u{${code.toString(16)}}` : `\\u${code.toString(16).padStart(4, "0")}`;
    });
  }

  // src/ring/svg.ts
  function element(name, attributes, inside = []) {
    const given = Object.entries(attributes).map(([key, value]) => ` ${key}="${typeof value === "number" ? fixed2(value) : escape(value)}"`).join("");
    return inside.length === 0 ? `<${name}${given}/>` : `<${name}${given}>${inside.join("")}</${name}>`;
  }
  function text(x2, y2, content, more = {}) {
    return element("text", { x: x2, y: y2, ...more }, [escape(content)]);
  }
  function title(content) {
    return element("title", {}, [escape(content)]);
  }
  function escape(content) {
    return shown(content).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll('"', "&quot;");
  }
  function fixed2(value) {
    return String(Number(value.toFixed(6)));
  }

  // simulations/lessons/plot.ts
  var WIDTH2 = 460;
  var HEIGHT = 300;
  var LEFT = 62;
  var RIGHT = 16;
  var BOTTOM = 48;
  var LEGEND = 20;
  var COLOURS = ["#0072b2", "#d55e00", "#008060", "#a8518a", "#8f6a00", "#3a6ea5"];
  function plot(figure) {
    const top = 10 + LEGEND * Math.ceil(figure.series.length / 2);
    const place = placing(figure, top);
    const parts = [
      ...grid(figure, place, top),
      ...(figure.marks ?? []).map((mark) => markAt(place.x(mark.x), mark.label, top)),
      ...figure.series.map((series, i) => curve(series, i, place)),
      ...figure.series.map((series, i) => legend(series, i))
    ];
    return sheet(figure.title, WIDTH2, HEIGHT, parts);
  }
  function sheet(heading, width, height, parts) {
    const attributes = {
      xmlns: "http://www.w3.org/2000/svg",
      viewBox: `0 0 ${width} ${height}`,
      class: "figure",
      role: "img",
      "aria-label": heading,
      "font-family": "system-ui, sans-serif",
      "font-size": 14
    };
    const svg = element("svg", attributes, [title(heading), look(), ...parts]);
    return `${svg.replaceAll("><", ">\n<")}
`;
  }
  function look() {
    const series = COLOURS.map((colour, i) => {
      const value = `var(--series-${i},${colour})`;
      return `.figure .s${i}{stroke:${value}}.figure .f${i}{fill:${value}}`;
    });
    const ink = ".figure text{fill:var(--fg,#222)}.figure .axis{stroke:var(--fg,#222)}";
    const faint = ".figure .grid{stroke:var(--fg,#222);stroke-opacity:.13}";
    return `<style>${ink}${faint}.figure .line{fill:none;stroke-width:2}${series.join("")}</style>`;
  }
  function placing(figure, top) {
    return {
      x: (value) => LEFT + along(figure.x, value) * (WIDTH2 - LEFT - RIGHT),
      y: (value) => HEIGHT - BOTTOM - along(figure.y, value) * (HEIGHT - BOTTOM - top)
    };
  }
  function along(axis, value) {
    const inside = Math.min(axis.to, Math.max(axis.from, value));
    if (axis.log !== true) return (inside - axis.from) / (axis.to - axis.from);
    return octaves(inside / axis.from) / octaves(axis.to / axis.from);
  }
  function octaves(ratio) {
    let rest = ratio;
    let whole = 0;
    while (rest >= 2) {
      rest /= 2;
      whole++;
    }
    return whole + (rest - 1);
  }
  function grid(figure, place, top) {
    const [bottom, right] = [HEIGHT - BOTTOM, WIDTH2 - RIGHT];
    const across = figure.y.ticks.flatMap((tick) => [
      line(LEFT, place.y(tick), right, place.y(tick), "grid"),
      text(LEFT - 6, place.y(tick) + 5, String(tick), { "text-anchor": "end" })
    ]);
    const upright = figure.x.ticks.flatMap((tick) => [
      line(place.x(tick), bottom, place.x(tick), bottom + 4, "axis"),
      text(place.x(tick), bottom + 19, String(tick), { "text-anchor": "middle" })
    ]);
    const middle = (top + bottom) / 2;
    const turned = { "text-anchor": "middle", transform: `rotate(-90 14 ${middle})` };
    return [
      ...across,
      ...upright,
      line(LEFT, bottom, right, bottom, "axis"),
      text((LEFT + right) / 2, HEIGHT - 8, figure.x.label, { "text-anchor": "middle" }),
      text(14, middle, figure.y.label, turned)
    ];
  }
  function line(x1, y1, x2, y2, look2) {
    return element("line", {
      x1: tenth(x1),
      y1: tenth(y1),
      x2: tenth(x2),
      y2: tenth(y2),
      class: look2
    });
  }
  function markAt(x2, label, top) {
    const upright = element("line", {
      x1: tenth(x2),
      y1: top,
      x2: tenth(x2),
      y2: HEIGHT - BOTTOM,
      class: "axis",
      "stroke-dasharray": "3 3"
    });
    return upright + text(tenth(x2) + 4, top + 12, label);
  }
  function curve({ points, as, words }, index, place) {
    const at2 = points.map(([x2, y2]) => [tenth(place.x(x2)), tenth(place.y(y2))]);
    if (as === "dots") {
      const dots = at2.map(([cx, cy]) => element("circle", { cx, cy, r: 3, class: `f${index}` }));
      const beside = at2.map(([x2, y2], i) => text(x2 + 6, y2 - 5, words?.[i] ?? ""));
      return [...dots, ...words === void 0 ? [] : beside].join("");
    }
    const steps = as === "steps";
    const path = at2.map(([x2, y2], i) => i === 0 ? `M${x2} ${y2}` : steps ? `H${x2}V${y2}` : `L${x2} ${y2}`);
    return element("path", { d: path.join(""), class: `line s${index}`, ...dash(index) });
  }
  function dash(index) {
    const pattern = ["", "7 3", "2 3", "10 3 2 3", "4 2", "1 3"][index] ?? "";
    return pattern === "" ? {} : { "stroke-dasharray": pattern };
  }
  function legend({ name, as }, index) {
    const [x2, y2] = [LEFT + index % 2 * 195, 15 + LEGEND * Math.floor(index / 2)];
    const sign = as === "dots" ? element("circle", { cx: x2 + 11, cy: y2 - 4, r: 3, class: `f${index}` }) : element("path", { d: `M${x2} ${y2 - 4}H${x2 + 22}`, class: `line s${index}`, ...dash(index) });
    return `${sign}<text x="${x2 + 28}" y="${y2}">${escape(name)}</text>`;
  }
  function tenth(value) {
    return Math.round(value * 10) / 10;
  }

  // simulations/lessons/phi.ts
  var options = {
    jitter: {
      kind: "number",
      unit: "ms",
      default: 60,
      min: 0,
      max: 1e3,
      why: "mean of the random part of the delay of a heartbeat"
    },
    loss: {
      kind: "number",
      unit: "",
      default: 0,
      min: 0,
      max: 0.9,
      fraction: true,
      why: "share of heartbeats that are lost"
    },
    pause: {
      kind: "number",
      unit: "ms",
      default: 2500,
      min: 0,
      max: 1e4,
      why: "how long the sender stands still after 20 s"
    },
    threshold: {
      kind: "number",
      unit: "",
      default: 8,
      min: 0.5,
      max: 20,
      fraction: true,
      why: "phi at which somebody acts"
    },
    floor: {
      kind: "number",
      unit: "ms",
      default: 100,
      min: 1,
      max: 2e3,
      why: "smallest standard deviation that is believed"
    },
    allowed: {
      kind: "number",
      unit: "ms",
      default: 0,
      min: 0,
      max: 5e3,
      why: "silence beyond the mean that is acceptable in any case"
    },
    seed
  };
  var INTERVAL = 1e3;
  var PAUSE_AT = 2e4;
  var DEATH_AT = 4e4;
  var END = 5e4;
  var STEP = 50;
  var WINDOW = 64;
  function arrivals(stream) {
    const random = Random.from(stream.seed).fork("heartbeats");
    const found = [];
    for (let sent = 0; sent < DEATH_AT; sent += INTERVAL) {
      const held = sent >= PAUSE_AT && sent < PAUSE_AT + stream.pause;
      const late = -ln(1 - random.between(0, 1)) * stream.jitter;
      const lost = random.between(0, 1) < stream.loss;
      if (!lost) found.push((held ? PAUSE_AT + stream.pause : sent) + late);
    }
    return found.sort((a, b) => a - b);
  }
  function phiCurve(stream) {
    const settings = { phiWindow: WINDOW, phiFloor: stream.floor, phiPause: stream.allowed };
    const detector = new Accrual(settings, INTERVAL, 0);
    const waiting = arrivals(stream);
    const points = [];
    let [falseAlarms, detection, above] = [0, Infinity, false];
    for (let now = 0; now <= END; now += STEP) {
      while ((waiting[0] ?? Infinity) <= now) detector.arrive(waiting.shift() ?? now);
      const phi2 = detector.phi(now);
      points.push([now / 1e3, phi2]);
      if (phi2 >= stream.threshold && !above && now < DEATH_AT) falseAlarms++;
      if (phi2 >= stream.threshold && now >= DEATH_AT) detection = Math.min(detection, now - DEATH_AT);
      above = phi2 >= stream.threshold;
    }
    return { points, falseAlarms, detection };
  }
  var RUNS = 20;
  var phi = lesson(
    "phi",
    "what phi says while heartbeats come late, get lost, pause and end",
    options,
    (stream) => {
      const shown2 = phiCurve(stream);
      const runs = Array.from({ length: RUNS }, (_, i) => phiCurve({ ...stream, seed: i + 1 }));
      const alarms = runs.reduce((sum, run) => sum + run.falseAlarms, 0);
      const times = runs.map((run) => run.detection).sort((a, b) => a - b);
      const median = times[RUNS / 2] ?? Infinity;
      const seconds = (time) => time === Infinity ? "not within 10 s" : `${fixed(time / 1e3, 2)} s`;
      return {
        text: page(
          [`Heartbeats each second; a pause of ${stream.pause} ms after 20 s, death after 40 s.`],
          [
            ["", "this run", `${RUNS} runs`],
            ["false alarms", shown2.falseAlarms, alarms],
            ["death noticed after", seconds(shown2.detection), seconds(median)],
            ["highest phi before", fixed(highest(shown2)), ""]
          ]
        ),
        measures: {
          falseAlarms: shown2.falseAlarms,
          falseAlarmsInAll: alarms,
          detection: shown2.detection / 1e3,
          medianDetection: median / 1e3,
          highest: Math.round(highest(shown2) * 10) / 10
        },
        figure: drawn(stream, shown2)
      };
    }
  );
  function highest({ points }) {
    const before = points.filter(([seconds]) => seconds * 1e3 < DEATH_AT);
    return before.reduce((most, [, value]) => Math.max(most, value), 0);
  }
  function drawn({ threshold }, { points }) {
    return plot({
      title: "phi over 50 seconds: a saw of heartbeats, a peak in the pause, a climb after the death",
      x: { label: "seconds", from: 0, to: 50, ticks: [0, 10, 20, 30, 40, 50] },
      y: { label: "phi", from: 0, to: 28, ticks: [0, 8, 16, 24] },
      series: [
        { name: "phi", points },
        {
          name: `threshold ${threshold}`,
          points: [
            [0, threshold],
            [50, threshold]
          ]
        }
      ],
      marks: [
        { x: 20, label: "pause" },
        { x: 40, label: "death" }
      ]
    });
  }

  // book/interactive/controls.ts
  var SVG = "http://www.w3.org/2000/svg";
  function placesFor(figure) {
    const places = [...document.querySelectorAll(`.play[data-figure="${figure}"]`)];
    for (const place of places) place.replaceChildren();
    return places;
  }
  function drawing(width, height, label) {
    const svg = document.createElementNS(SVG, "svg");
    svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
    svg.setAttribute("class", "figure");
    svg.setAttribute("role", "img");
    svg.setAttribute("aria-label", label);
    return svg;
  }
  function shape(name, attributes, content = "") {
    const element2 = document.createElementNS(SVG, name);
    for (const [key, value] of Object.entries(attributes)) element2.setAttribute(key, String(value));
    element2.textContent = content;
    return element2;
  }
  function slider(label, range, unit, onChange) {
    const element2 = document.createElement("label");
    const words = document.createElement("span");
    const input = document.createElement("input");
    input.type = "range";
    input.min = String(range.min);
    input.max = String(range.max);
    input.step = String(range.step);
    input.value = String(range.from);
    const show = () => {
      words.textContent = `${label}: ${input.value}${unit}`;
      input.setAttribute("aria-valuetext", `${input.value}${unit}`);
    };
    input.addEventListener("input", () => {
      show();
      onChange();
    });
    show();
    element2.append(words, input);
    return {
      element: element2,
      get value() {
        return Number(input.value);
      }
    };
  }
  function button(label, act) {
    const element2 = document.createElement("button");
    element2.type = "button";
    element2.textContent = label;
    element2.addEventListener("click", act);
    return element2;
  }
  function row(...elements) {
    const element2 = document.createElement("div");
    element2.className = "controls";
    element2.append(...elements);
    return element2;
  }
  function said() {
    const element2 = document.createElement("div");
    const seen = document.createElement("p");
    const heard = document.createElement("p");
    seen.className = "said";
    seen.setAttribute("aria-hidden", "true");
    heard.className = "heard";
    heard.setAttribute("role", "status");
    element2.append(seen, heard);
    return {
      element: element2,
      say(text2, aloud = true) {
        seen.textContent = text2;
        if (aloud) heard.textContent = text2;
      }
    };
  }

  // book/interactive/phi-figure.ts
  var WIDTH3 = 460;
  var HEIGHT2 = 260;
  var LEFT2 = 34;
  var RIGHT2 = 20;
  var BOTTOM2 = 30;
  var TOP = 12;
  var MOST = 28;
  var LABEL = "phi over 50 seconds, with a pause after 20 and the death of the sender after 40";
  function x(seconds) {
    return LEFT2 + seconds / (END / 1e3) * (WIDTH3 - LEFT2 - RIGHT2);
  }
  function y(phi2) {
    return HEIGHT2 - BOTTOM2 - Math.min(phi2, MOST) / MOST * (HEIGHT2 - BOTTOM2 - TOP);
  }
  function frame() {
    const across = [0, 8, 16, 24].flatMap((phi2) => [
      shape("line", { x1: LEFT2, y1: y(phi2), x2: WIDTH3 - RIGHT2, y2: y(phi2), class: "grid" }),
      shape("text", { x: LEFT2 - 6, y: y(phi2) + 4, "text-anchor": "end" }, String(phi2))
    ]);
    const along2 = [0, 10, 20, 30, 40, 50].map(
      (seconds) => shape("text", { x: x(seconds), y: HEIGHT2 - 8, "text-anchor": "middle" }, `${seconds} s`)
    );
    const marks = [20, 40].map(
      (at2) => shape("line", {
        x1: x(at2),
        y1: TOP,
        x2: x(at2),
        y2: y(0),
        class: "axis",
        "stroke-dasharray": "3 3"
      })
    );
    const names = [
      shape("text", { x: x(20) + 4, y: TOP + 10 }, "pause"),
      shape("text", { x: x(40) + 4, y: TOP + 10 }, "death")
    ];
    return [...across, ...along2, ...marks, ...names];
  }
  function build(place) {
    let seed2 = 7;
    const picture = drawing(WIDTH3, HEIGHT2, LABEL);
    const words = said();
    const update = () => draw();
    const jitter = slider("Irregular by", { min: 0, max: 900, step: 10, from: 60 }, " ms", update);
    const loss = slider("Lost", { min: 0, max: 60, step: 5, from: 0 }, " %", update);
    const pause = slider("Pause", { min: 0, max: 8e3, step: 250, from: 3e3 }, " ms", update);
    const threshold = slider("Threshold", { min: 1, max: 16, step: 0.5, from: 8 }, "", update);
    const allowed = slider(
      "Silence allowed",
      { min: 0, max: 5e3, step: 250, from: 0 },
      " ms",
      update
    );
    const again = button("Another run", () => {
      seed2++;
      update();
    });
    const stream = () => ({
      jitter: jitter.value,
      loss: loss.value / 100,
      pause: pause.value,
      threshold: threshold.value,
      floor: 100,
      allowed: allowed.value,
      seed: seed2
    });
    function draw() {
      const given = stream();
      const curve2 = phiCurve(given);
      const points = curve2.points.map(
        ([seconds, phi2]) => `${x(seconds).toFixed(1)},${y(phi2).toFixed(1)}`
      );
      const level = y(given.threshold);
      picture.replaceChildren(
        ...frame(),
        shape("line", {
          x1: LEFT2,
          y1: level,
          x2: WIDTH3 - RIGHT2,
          y2: level,
          class: "line s1",
          "stroke-dasharray": "7 3"
        }),
        shape("polyline", { points: points.join(" "), class: "line s0" })
      );
      words.say(verdict(curve2));
    }
    const controls = [jitter, loss, pause, threshold, allowed].map(({ element: element2 }) => element2);
    place.append(picture, words.element, row(...controls, again));
    draw();
  }
  function verdict({ falseAlarms, detection }) {
    const alarms = falseAlarms === 0 ? "No false alarm" : `${falseAlarms} false ${falseAlarms === 1 ? "alarm" : "alarms"}`;
    const found = detection === Infinity ? "the death is not noticed within 10 s" : `the death is noticed after ${(detection / 1e3).toFixed(2)} s`;
    return `${alarms}; ${found}.`;
  }
  for (const place of placesFor("phi")) build(place);
})();
