"use strict";
(() => {
  // src/base/math.ts
  var LN2 = 0.6931471805599453;
  var MIN_EXPONENT = -746;
  var MAX_EXPONENT = 710;
  function ln(x2) {
    if (x2 === 0) return -Infinity;
    if (x2 === Infinity) return Infinity;
    if (x2 < 0) return NaN;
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
    if (x2 < MIN_EXPONENT) return 0;
    if (x2 > MAX_EXPONENT) return Infinity;
    const power = Math.round(x2 / LN2);
    const rest = x2 - power * LN2;
    let sum = 1;
    for (let n = 16; n >= 1; n--) sum = 1 + rest * sum / n;
    const step = power < 0 ? 0.5 : 2;
    for (let i = Math.abs(power); i > 0; i--) sum *= step;
    return sum;
  }

  // src/base/assert.ts
  var Bug = class extends Error {
    name = "Bug";
  };
  function assert(condition, invariant) {
    if (!condition) throw new Bug(`assertion failed: ${invariant}`);
  }
  function at(list, index) {
    const value = list[index];
    if (value === void 0)
      throw new Bug(`index ${index} is out of bounds for length ${list.length}`);
    return value;
  }

  // src/base/random.ts
  var WARM_UP_ROUNDS = 12;
  var Random = class _Random {
    seed;
    // The state is kept signed, because V8 allocates a box for each field that exceeds 31 bits.
    a = 0;
    b = 0;
    c = 0;
    counter = 1;
    constructor(seed2, a, b, c) {
      this.seed = seed2 | 0;
      this.a = a | 0;
      this.b = b | 0;
      this.c = c | 0;
      for (let i = 0; i < WARM_UP_ROUNDS; i++) this.bits();
    }
    /** @param seed any integer; only the low 53 bits are used */
    static from(seed2) {
      const low = seed2 >>> 0;
      const high = Math.floor(seed2 / 4294967296) >>> 0;
      return new _Random(scramble(low, high), low, high, 2654435769);
    }
    /**
     * Derives an independent generator for one purpose. Its sequence does not depend on how many
     * numbers the parent has drawn.
     */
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
      assert(list.length > 0, "pick() needs a list that is not empty");
      return at(list, this.int(list.length));
    }
    /** Fisher-Yates, in place. */
    shuffle(list) {
      for (let i = list.length - 1; i > 0; i--) {
        const j = this.int(i + 1);
        const swapped = at(list, i);
        list[i] = at(list, j);
        list[j] = swapped;
      }
    }
    /** Up to `count` different elements, in random order. */
    sample(list, count) {
      const pool = [...list];
      const sampleSize = Math.min(count, pool.length);
      for (let i = 0; i < sampleSize; i++) {
        const j = i + this.int(pool.length - i);
        const swapped = at(pool, i);
        pool[i] = at(pool, j);
        pool[j] = swapped;
      }
      return pool.slice(0, sampleSize);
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
  var MAX_PHI = 25.5;
  var PHI_SATURATION = 25.3;
  function computePhi(y2) {
    const u = y2 * (1.5976 + 0.070566 * y2 * y2);
    if (u > PHI_SATURATION * LN10) return MAX_PHI;
    if (u < -30) return 0;
    return u > 30 ? u / LN10 : ln(1 + exp(u)) / LN10;
  }
  var TICKS_PER_MS = 10;
  var IntervalWindow = class {
    /** A ring buffer; bounded by the window size. */
    samples;
    next = 0;
    sum = 0;
    sumOfSquares = 0;
    count = 0;
    constructor(size) {
      this.samples = new Float64Array(size);
    }
    add(interval) {
      const sample = Math.min(94e4, Math.round(interval * TICKS_PER_MS));
      const evicted = this.samples[this.next] ?? 0;
      this.sum += sample - evicted;
      this.sumOfSquares += sample * sample - evicted * evicted;
      this.samples[this.next] = sample;
      this.next = (this.next + 1) % this.samples.length;
      this.count = Math.min(this.count + 1, this.samples.length);
    }
    get mean() {
      return this.sum / this.count / TICKS_PER_MS;
    }
    get deviation() {
      const mean = this.sum / this.count;
      const variance = this.sumOfSquares / this.count - mean * mean;
      return Math.sqrt(Math.max(0, variance)) / TICKS_PER_MS;
    }
  };
  var OUTAGE_FACTOR = 10;
  var PhiAccrual = class {
    settings;
    expectedInterval;
    window;
    /** The times of the last sign of life of any kind, and of the last heartbeat. */
    lastArrival;
    lastHeartbeat;
    /**
     * @param expectedInterval the interval to assume before any is measured; added as two samples
     * @param spread the distance of those samples from the interval, as a fraction of it
     */
    constructor(settings, expectedInterval, now, spread = 0.25) {
      this.settings = settings;
      this.expectedInterval = expectedInterval;
      this.window = new IntervalWindow(settings.phiWindow);
      this.lastArrival = now;
      this.lastHeartbeat = now;
      this.window.add(expectedInterval * (1 - spread));
      this.window.add(expectedInterval * (1 + spread));
    }
    /** Records the first heartbeat, which yields no interval sample. */
    recordFirstHeartbeat(now) {
      this.lastArrival = now;
      this.lastHeartbeat = now;
    }
    recordHeartbeat(now) {
      const interval = now - this.lastHeartbeat;
      this.lastArrival = now;
      this.lastHeartbeat = now;
      if (interval > 0 && interval < this.expectedInterval * OUTAGE_FACTOR) this.window.add(interval);
    }
    /** Records a direct sign of life other than a heartbeat. Adds no interval sample. */
    resetSilence(now) {
      this.lastArrival = now;
    }
    /** When the next heartbeat is expected. */
    get expectedAt() {
      return this.lastArrival + this.window.mean;
    }
    phi(now) {
      const deviation = Math.max(this.settings.phiMinStdDev, this.window.deviation);
      return computePhi((now - this.expectedAt - this.settings.phiAcceptablePause) / deviation);
    }
    /**
     * When the silence will reach the given number of standard deviations if no heartbeat arrives.
     */
    thresholdTime(deviations) {
      const deviation = Math.max(this.settings.phiMinStdDev, this.window.deviation);
      return this.expectedAt + this.settings.phiAcceptablePause + deviations * deviation;
    }
    /** Discounts a pause of this process, which is not the peer's silence. */
    compensateForPause(duration) {
      this.lastArrival += duration;
      this.lastHeartbeat += duration;
    }
  };

  // src/base/text/describe-value.ts
  function describeValue(value) {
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

  // src/base/text/closest-name.ts
  function findClosestName(input, names) {
    let best;
    let bestDistance = Math.floor(Math.max(input.length, 3) / 3) + 1;
    for (const name of names) {
      if (Math.abs(input.length - name.length) >= bestDistance) continue;
      const distance = editDistance(input.toLowerCase(), name.toLowerCase());
      if (distance < bestDistance) {
        bestDistance = distance;
        best = name;
      }
    }
    return best;
  }
  function editDistance(a, b) {
    let previousRow = Array.from({ length: b.length + 1 }, (_, column) => column);
    for (let row2 = 1; row2 <= a.length; row2++) {
      const current = [row2];
      for (let column = 1; column <= b.length; column++) {
        const substitution = (previousRow[column - 1] ?? 0) + (a[row2 - 1] === b[column - 1] ? 0 : 1);
        const deletion = (previousRow[column] ?? 0) + 1;
        const insertion = (current[column - 1] ?? 0) + 1;
        current.push(Math.min(substitution, deletion, insertion));
      }
      previousRow = current;
    }
    return previousRow[b.length] ?? 0;
  }

  // src/base/settings/former-settings.ts
  var FORMER_SETTINGS = new Map(
    Object.entries({
      ownData: "externalData",
      copyRate: "streamThroughput",
      copyLinkRate: "streamPeerThroughput",
      copyParallel: "streamConcurrency",
      dataReserve: "minFreeDisk",
      edgePeriod: "monitorPeriod",
      edges: "monitoredPeers",
      edgesThin: "largeClusterSize",
      relays: "indirectProbes",
      ackFloor: "minProbeTimeout",
      ackPrior: "initialProbeTimeout",
      ackCap: "maxProbeTimeout",
      lagCap: "slowMemberTimeout",
      relayWait: "indirectProbeTimeout",
      phiFloor: "phiMinStdDev",
      phiPause: "phiAcceptablePause",
      suspicionRange: "suspicionMaxFactor",
      healthMax: "maxHealthScore",
      suspicionStretch: "suspicionHealthFactor",
      isolationCap: "isolationTimeout",
      checkGap: "verifyTimeout",
      crashWait: "crashTimeout",
      stall: "pauseThreshold",
      retransmits: "retransmitFactor",
      datagram: "maxDatagramBytes",
      syncWait: "syncDelay",
      reconnectPace: "reconnectRate",
      viewQuiet: "viewDebounce",
      cutQuiet: "failureDebounce",
      leaveWait: "leaveTimeout",
      tombstoneFloor: "minTombstoneAge",
      membersMax: "maxMembers",
      factQuota: "maxMetadataBytes",
      factInline: "inlineMetadataBytes",
      phiAccuses: "phiSuspicion",
      lifeProof: "implicitRefutation",
      streamPing: "tcpPing",
      quietRounds: "stableRounds",
      quietWindows: "stragglerWindows",
      rankDelay: "proposerDelay",
      ballotPatience: "ballotTimeout",
      askPatience: "ringFetchTimeout",
      silentFor: "minDowntime",
      joinerPatience: "joiningNodeTimeout",
      dropGrace: "cleanupDelay",
      historyRecords: "historyEpochs",
      secondChance: null
    })
  );
  function describeRenaming(present) {
    return present === null ? "no longer exists; remove it" : `was renamed to ${present}`;
  }

  // src/base/text/shell-quote.ts
  function shellQuote(argument) {
    return /^[\w@%+=:,./-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", "'\\''")}'`;
  }

  // src/base/text/message.ts
  var StructuredMessage = class {
    parts;
    constructor(parts) {
      const merged = [];
      for (const part of parts) {
        const last = merged.at(-1);
        if (typeof part === "string" && typeof last === "string") merged.splice(-1, 1, last + part);
        else if (part !== "") merged.push(part);
      }
      this.parts = merged;
    }
    /** The message in the default style, for help texts and other outputs that have no style. */
    get text() {
      return renderMessage(this);
    }
    toString() {
      return this.text;
    }
    toJSON() {
      return this.text;
    }
  };
  function command(fixed, ...args) {
    return new StructuredMessage([{ command: toArguments(fixed, args) }]);
  }
  function toArguments(fixed, args) {
    return [...fixed.split(" ").filter((word) => word !== ""), ...args.map(String)];
  }
  function renderMessage(text, style = {}) {
    if (typeof text === "string") return text;
    return text.parts.map((part) => renderPart(part, style)).join("");
  }
  function renderPart(part, style) {
    if (typeof part === "string") return part;
    if ("command" in part) return style.formatCommand?.(part) ?? formatCommandLine(part.command);
    const flag = `--${part.setting.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    const asFlag = part.value === void 0 ? flag : `${flag} ${quoteArgument(part.value)}`;
    return style.formatSetting?.(part) ?? asFlag;
  }
  function formatCommandLine(args) {
    return `\`${["murmur", ...separateNodeNames(args)].map(quoteArgument).join(" ")}\``;
  }
  var NODE_COMMANDS = /^(decommission|drain|explain|forget|leave|remove|replace)$/;
  function separateNodeNames(args) {
    const [name = "", ...rest] = args;
    const firstFlag = rest.findIndex((word) => word.startsWith("--"));
    const nodes = firstFlag < 0 ? rest : rest.slice(0, firstFlag);
    if (!NODE_COMMANDS.test(name) || !nodes.some((node) => node.startsWith("-"))) return args;
    return [name, ...rest.slice(nodes.length), "--", ...nodes];
  }
  function quoteArgument(word) {
    return /^~\/[\w./-]*$/.test(word) ? word : shellQuote(word);
  }

  // src/base/text/quantity.ts
  var QUANTITY_PATTERN = /^(-?\d+(?:\.\d+)?) ?([a-z%/]*)$/i;
  var SIZE_UNIT_PATTERN = /^(?:([kmgtp])(i?))?b?(\/s)?$/i;
  var SIZE_PREFIXES = ["", "k", "m", "g", "t", "p"];
  var NAMED_UNITS = /* @__PURE__ */ new Map([
    ["ms", { dimension: "time", size: 1 }],
    ["s", { dimension: "time", size: 1e3 }],
    ["min", { dimension: "time", size: 6e4 }],
    ["h", { dimension: "time", size: 36e5 }],
    ["d", { dimension: "time", size: 864e5 }],
    ["days", { dimension: "time", size: 864e5 }],
    ["bytes", { dimension: "size", size: 1 }],
    ["%", { dimension: "ratio", size: 1 }],
    ["fraction", { dimension: "ratio", size: 100 }]
  ]);
  function parseQuantity(text, unit) {
    const [, amount, written] = QUANTITY_PATTERN.exec(text.trim()) ?? [];
    if (amount === void 0 || written === void 0) return void 0;
    if (written === "") return Number(amount);
    const from = findUnit(written);
    const to = findUnit(unit);
    if (from === void 0 || to === void 0) return void 0;
    if (from.dimension !== to.dimension && (from.dimension !== "size" || to.dimension !== "rate"))
      return void 0;
    const value = Number(amount) * from.size / to.size;
    return Number.isInteger(value) ? value : Number(value.toPrecision(15));
  }
  function convertDuration(text, unit) {
    const isDuration = NAMED_UNITS.get(unit)?.dimension === "time" && Number.isNaN(Number(text));
    return isDuration ? parseQuantity(text, unit) : void 0;
  }
  function hintAtTimeUnits(input, unit) {
    if (typeof input !== "string" || NAMED_UNITS.get(unit)?.dimension !== "time") return "";
    const isUnknown = /^\d.*[a-z]$/i.test(input) && parseQuantity(input, unit) === void 0;
    return isUnknown ? "; a duration takes one of the units ms, s, min, h and d, as in 5min" : "";
  }
  function findUnit(name) {
    const [match, prefix = "", binary, perSecond] = SIZE_UNIT_PATTERN.exec(name) ?? [];
    if (!match) return NAMED_UNITS.get(name);
    const factors = SIZE_PREFIXES.slice(0, SIZE_PREFIXES.indexOf(prefix.toLowerCase()));
    const size = factors.reduce((product) => product * (binary ? 1024 : 1e3), 1);
    return { dimension: perSecond === void 0 ? "size" : "rate", size };
  }

  // src/base/settings/settings.ts
  function resolveSettings(declarations, input) {
    const problems = Object.keys(input).filter((name) => !Object.hasOwn(declarations, name)).map((name) => unknownSettingProblem(declarations, name));
    const values = {};
    for (const [key, setting] of Object.entries(declarations)) {
      values[key] = setting.default;
      if (input[key] === void 0) continue;
      const { value, problem } = parseValue(setting, input[key]);
      if (problem === void 0) values[key] = value;
      else problems.push({ setting: key, says: `${key}: ${problem}` });
    }
    return { values, problems };
  }
  function describeValidRange(setting) {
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
  function parseValue(setting, input) {
    switch (setting.kind) {
      case "number":
        return parseNumber(setting, input);
      case "text":
        return parseText(setting, input);
      case "choice": {
        const value = setting.choices.find((choice) => choice === input);
        return value === void 0 ? rejectValue(setting, input) : { value };
      }
      case "flag": {
        if (input === true || input === "true" || input === "1") return { value: true };
        return input === false || input === "false" || input === "0" ? { value: false } : rejectValue(setting, input);
      }
      case "list":
        return parseList(setting, input);
    }
  }
  function parseNumber(setting, input) {
    const isText = typeof input === "string" && input.trim() !== "";
    const value = isText ? convertDuration(input, setting.unit) ?? Number(input) : input;
    if (typeof value !== "number" || !Number.isFinite(value))
      return rejectValue(setting, input, hintAtTimeUnits(input, setting.unit));
    if (setting.fraction !== true && !Number.isInteger(value))
      return rejectValue(setting, input, ", as an integer");
    if (value < setting.min || value > setting.max) return rejectValue(setting, input);
    const problem = setting.problem?.(value);
    return problem === void 0 ? { value } : { value: setting.default, problem };
  }
  function parseText(setting, input) {
    const value = typeof input === "number" ? String(input) : input;
    if (typeof value !== "string") return rejectValue(setting, input);
    const problem = setting.problem?.(value);
    return problem === void 0 ? { value } : { value: setting.default, problem };
  }
  function parseList(setting, input) {
    const items = typeof input === "string" ? splitList(input, setting.between) : [input].flat();
    if ("problem" in items) return { value: setting.default, problem: items.problem };
    const values = [];
    for (const item of items) {
      const value = typeof item === "string" ? item : convertMapping(setting, item);
      if (value === void 0) return rejectValue(setting, input);
      if (typeof value !== "string") return { value: setting.default, problem: value.problem };
      const problem = setting.problem?.(value);
      if (problem !== void 0) return { value: setting.default, problem };
      values.push(value);
    }
    return { value: values };
  }
  function convertMapping({ fromMapping }, item) {
    const isMapping = typeof item === "object" && item !== null && !Array.isArray(item);
    return isMapping ? fromMapping?.({ ...item }) : void 0;
  }
  function splitList(list, between) {
    const parts = between?.(list) ?? list.split(",");
    return "problem" in parts ? parts : parts.map((part) => part.trim()).filter((part) => part !== "");
  }
  function rejectValue(setting, input, suffix = "") {
    const what = input === null ? "has no value" : `${quoteValue(input)} is not valid`;
    const problem = `${what}; expected ${describeValidRange(setting)}${suffix}`;
    return { value: setting.default, problem };
  }
  function quoteValue(input) {
    if (typeof input === "number") return String(input);
    if (typeof input === "function" || typeof input === "symbol") return describeValue(input);
    try {
      return JSON.stringify(input);
    } catch {
      return describeValue(input);
    }
  }
  var FOREIGN_SETTINGS = /* @__PURE__ */ new Map([
    ["tags", `give a running agent tags with ${command("tag set KEY=VALUE").text}`],
    ["datacenter", "its name here is dc"]
  ]);
  function unknownSettingProblem(declarations, key) {
    const suggestion = suggestName(declarations, key);
    const present = FORMER_SETTINGS.get(key);
    if (present === null || present !== void 0 && present === suggestion)
      return { setting: key, says: `${key}: ${describeRenaming(present)}` };
    const foreign = "dc" in declarations ? FOREIGN_SETTINGS.get(key) : void 0;
    if (foreign !== void 0) return { setting: key, says: `${key}: unknown setting; ${foreign}` };
    const hint = suggestion === void 0 ? "" : `, did you mean ${suggestion}?`;
    return { setting: key, says: `${key}: unknown setting${hint}` };
  }
  function suggestName(declarations, mistyped) {
    const names = Object.keys(declarations);
    const present = FORMER_SETTINGS.get(mistyped);
    if (present && names.includes(present)) return present;
    const ending = `${mistyped.charAt(0).toUpperCase()}${mistyped.slice(1)}`.replaceAll("-", "");
    const byEnding = names.filter((name) => name.endsWith(ending));
    return findClosestName(mistyped, names) ?? (byEnding.length === 1 ? byEnding[0] : void 0);
  }

  // simulations/lessons/lesson.ts
  function defineLesson(name, about, options2, run) {
    return {
      name,
      about,
      options: options2,
      run(given) {
        const { values, problems } = resolveSettings(options2, given);
        if (problems.length > 0) return { kind: "refused", problems };
        return Object.assign(run(values), { kind: "told" });
      }
    };
  }
  var seed = {
    kind: "number",
    unit: "",
    default: 7,
    min: 0,
    max: 4294967295,
    why: "random seed: the same seed gives the same run"
  };
  function listSeeds(first, count) {
    return Array.from({ length: count }, (_, i) => first + i);
  }
  function formatTextTable(rows) {
    const widths = [];
    for (const row2 of rows) {
      row2.forEach((cell, i) => widths[i] = Math.max(widths[i] ?? 0, String(cell).length));
    }
    const line = (row2) => row2.map((cell, i) => padCell(cell, widths[i] ?? 0, i)).join("  ");
    return rows.map((row2) => `${line(row2).trimEnd()}
`).join("");
  }
  function padCell(cell, width, column) {
    return column === 0 ? String(cell).padEnd(width) : String(cell).padStart(width);
  }
  function formatFixed(value, decimals = 1) {
    return value.toFixed(decimals);
  }
  var LINE_WIDTH_CHARS = 60;
  function wrapLessonText(text, indent = 0) {
    const lines = [];
    let line = "";
    for (const word of text.split(" ")) {
      const longer = line === "" ? word : `${line} ${word}`;
      if (longer.length <= LINE_WIDTH_CHARS - indent) line = longer;
      else {
        lines.push(line);
        line = word;
      }
    }
    return [...lines, line].join(`
${" ".repeat(indent)}`);
  }
  function formatLessonText(sentences, rows, last) {
    const end = last === void 0 ? "" : `
${wrapLessonText(last)}
`;
    return `${wrapLessonText(sentences.join(" "))}

${formatTextTable(rows)}${end}`;
  }

  // src/base/text/escape-text.ts
  var INVISIBLE_CHARACTERS = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;
  function escapeText(text) {
    return text.replace(INVISIBLE_CHARACTERS, (character) => {
      const code = character.codePointAt(0) ?? 0;
      return code > 65535 ? `\\u{${code.toString(16)}}` : `\\u${code.toString(16).padStart(4, "0")}`;
    });
  }

  // src/features/common/core/markup/svg.ts
  function svgElement(name, attributes, children = []) {
    const formatted = Object.entries(attributes).map(
      ([key, value]) => ` ${key}="${typeof value === "number" ? formatNumber(value) : escapeXml(value)}"`
    ).join("");
    return children.length === 0 ? `<${name}${formatted}/>` : `<${name}${formatted}>${children.join("")}</${name}>`;
  }
  function svgText(x2, y2, content, attributes = {}) {
    return svgElement("text", { x: x2, y: y2, ...attributes }, [escapeXml(content)]);
  }
  function svgTooltip(content) {
    return svgElement("title", {}, [escapeXml(content)]);
  }
  function escapeXml(content) {
    return escapeText(content).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll('"', "&quot;");
  }
  function formatNumber(value) {
    return String(Number(value.toFixed(6)));
  }

  // simulations/lessons/plot.ts
  var WIDTH = 460;
  var HEIGHT = 300;
  var MARGIN_LEFT = 62;
  var MARGIN_RIGHT = 16;
  var MARGIN_BOTTOM = 48;
  var LEGEND_ROW_HEIGHT = 20;
  var COLOURS = ["#0072b2", "#d55e00", "#008060", "#a8518a", "#8f6a00", "#3a6ea5"];
  function renderLessonPlot(figure) {
    const top = 10 + LEGEND_ROW_HEIGHT * Math.ceil(figure.series.length / 2);
    const scales = createScales(figure, top);
    const parts = [
      ...renderGrid(figure, scales, top),
      ...(figure.marks ?? []).map((mark) => renderMarker(scales.x(mark.x), mark.label, top)),
      ...figure.series.map((series, i) => renderSeries(series, i, scales)),
      ...figure.series.map((series, i) => renderLegendEntry(series, i))
    ];
    return renderSvgFrame(figure.title, WIDTH, HEIGHT, parts);
  }
  function renderSvgFrame(heading, width, height, parts) {
    const attributes = {
      xmlns: "http://www.w3.org/2000/svg",
      viewBox: `0 0 ${width} ${height}`,
      class: "figure",
      role: "img",
      "aria-label": heading,
      "font-family": "system-ui, sans-serif",
      "font-size": 14
    };
    const svg = svgElement("svg", attributes, [svgTooltip(heading), renderStyles(), ...parts]);
    return `${svg.replaceAll("><", ">\n<")}
`;
  }
  function renderStyles() {
    const series = COLOURS.map((colour, i) => {
      const value = `var(--series-${i},${colour})`;
      return `.figure .s${i}{stroke:${value}}.figure .f${i}{fill:${value}}`;
    });
    const textStyle = ".figure text{fill:var(--fg,#222)}.figure .axis{stroke:var(--fg,#222)}";
    const gridStyle = ".figure .grid{stroke:var(--fg,#222);stroke-opacity:.13}";
    return `<style>${textStyle}${gridStyle}.figure .line{fill:none;stroke-width:2}${series.join("")}</style>`;
  }
  function createScales(figure, top) {
    return {
      x: (value) => MARGIN_LEFT + positionOnAxis(figure.x, value) * (WIDTH - MARGIN_LEFT - MARGIN_RIGHT),
      y: (value) => HEIGHT - MARGIN_BOTTOM - positionOnAxis(figure.y, value) * (HEIGHT - MARGIN_BOTTOM - top)
    };
  }
  function positionOnAxis(axis, value) {
    const inside = Math.min(axis.to, Math.max(axis.from, value));
    if (axis.log !== true) return (inside - axis.from) / (axis.to - axis.from);
    return approximateLog2(inside / axis.from) / approximateLog2(axis.to / axis.from);
  }
  function approximateLog2(ratio) {
    let rest = ratio;
    let whole = 0;
    while (rest >= 2) {
      rest /= 2;
      whole++;
    }
    return whole + (rest - 1);
  }
  function renderGrid(figure, scales, top) {
    const bottom = HEIGHT - MARGIN_BOTTOM;
    const right = WIDTH - MARGIN_RIGHT;
    const horizontalGrid = figure.y.ticks.flatMap((tick) => [
      renderLine(MARGIN_LEFT, scales.y(tick), right, scales.y(tick), "grid"),
      svgText(MARGIN_LEFT - 6, scales.y(tick) + 5, String(tick), { "text-anchor": "end" })
    ]);
    const verticalLines = figure.x.ticks.flatMap((tick) => [
      renderLine(scales.x(tick), bottom, scales.x(tick), bottom + 4, "axis"),
      svgText(scales.x(tick), bottom + 19, String(tick), { "text-anchor": "middle" })
    ]);
    const middle = (top + bottom) / 2;
    const rotated = { "text-anchor": "middle", transform: `rotate(-90 14 ${middle})` };
    return [
      ...horizontalGrid,
      ...verticalLines,
      renderLine(MARGIN_LEFT, bottom, right, bottom, "axis"),
      svgText((MARGIN_LEFT + right) / 2, HEIGHT - 8, figure.x.label, { "text-anchor": "middle" }),
      svgText(14, middle, figure.y.label, rotated)
    ];
  }
  function renderLine(x1, y1, x2, y2, className) {
    return svgElement("line", {
      x1: roundToTenth(x1),
      y1: roundToTenth(y1),
      x2: roundToTenth(x2),
      y2: roundToTenth(y2),
      class: className
    });
  }
  function renderMarker(x2, label, top) {
    const verticalLines = svgElement("line", {
      x1: roundToTenth(x2),
      y1: top,
      x2: roundToTenth(x2),
      y2: HEIGHT - MARGIN_BOTTOM,
      class: "axis",
      "stroke-dasharray": "3 3"
    });
    return verticalLines + svgText(roundToTenth(x2) + 4, top + 12, label);
  }
  function renderSeries({ points, as, words }, index, scales) {
    const at2 = points.map(([x2, y2]) => [roundToTenth(scales.x(x2)), roundToTenth(scales.y(y2))]);
    if (as === "dots") {
      const dots = at2.map(([cx, cy]) => svgElement("circle", { cx, cy, r: 3, class: `f${index}` }));
      const labels = at2.map(([x2, y2], i) => svgText(x2 + 6, y2 - 5, words?.[i] ?? ""));
      return [...dots, ...words === void 0 ? [] : labels].join("");
    }
    const steps = as === "steps";
    const path = at2.map(([x2, y2], i) => i === 0 ? `M${x2} ${y2}` : steps ? `H${x2}V${y2}` : `L${x2} ${y2}`);
    return svgElement("path", { d: path.join(""), class: `line s${index}`, ...getDashPattern(index) });
  }
  function getDashPattern(index) {
    const pattern = ["", "7 3", "2 3", "10 3 2 3", "4 2", "1 3"][index] ?? "";
    return pattern === "" ? {} : { "stroke-dasharray": pattern };
  }
  function renderLegendEntry({ name, as }, index) {
    const x2 = MARGIN_LEFT + index % 2 * 195;
    const y2 = 15 + LEGEND_ROW_HEIGHT * Math.floor(index / 2);
    const symbol = as === "dots" ? svgElement("circle", { cx: x2 + 11, cy: y2 - 4, r: 3, class: `f${index}` }) : svgElement("path", {
      d: `M${x2} ${y2 - 4}H${x2 + 22}`,
      class: `line s${index}`,
      ...getDashPattern(index)
    });
    return `${symbol}<text x="${x2 + 28}" y="${y2}">${escapeXml(name)}</text>`;
  }
  function roundToTenth(value) {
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
      why: "how long the sender pauses after 20 s"
    },
    threshold: {
      kind: "number",
      unit: "",
      default: 8,
      min: 0.5,
      max: 20,
      fraction: true,
      why: "phi threshold"
    },
    floor: {
      kind: "number",
      unit: "ms",
      default: 100,
      min: 1,
      max: 2e3,
      why: "minimum standard deviation"
    },
    allowed: {
      kind: "number",
      unit: "ms",
      default: 0,
      min: 0,
      max: 5e3,
      why: "acceptable pause beyond the mean interval"
    },
    seed
  };
  var HEARTBEAT_INTERVAL_MS = 1e3;
  var PAUSE_AT_MS = 2e4;
  var DEATH_AT = 4e4;
  var END = 5e4;
  var SAMPLE_INTERVAL_MS = 50;
  var PHI_WINDOW_SAMPLES = 64;
  function drawArrivalTimes(stream) {
    const random = Random.from(stream.seed).fork("heartbeats");
    const found = [];
    for (let sent = 0; sent < DEATH_AT; sent += HEARTBEAT_INTERVAL_MS) {
      const isPaused = sent >= PAUSE_AT_MS && sent < PAUSE_AT_MS + stream.pause;
      const late = -ln(1 - random.between(0, 1)) * stream.jitter;
      const lost = random.between(0, 1) < stream.loss;
      if (!lost) found.push((isPaused ? PAUSE_AT_MS + stream.pause : sent) + late);
    }
    return found.sort((a, b) => a - b);
  }
  function phiCurve(stream) {
    const settings = {
      phiWindow: PHI_WINDOW_SAMPLES,
      phiMinStdDev: stream.floor,
      phiAcceptablePause: stream.allowed
    };
    const detector = new PhiAccrual(settings, HEARTBEAT_INTERVAL_MS, 0);
    const waiting = drawArrivalTimes(stream);
    const points = [];
    let falseAlarms = 0;
    let detection = Infinity;
    let above = false;
    for (let now = 0; now <= END; now += SAMPLE_INTERVAL_MS) {
      while ((waiting[0] ?? Infinity) <= now) detector.recordHeartbeat(waiting.shift() ?? now);
      const phi = detector.phi(now);
      points.push([now / 1e3, phi]);
      if (phi >= stream.threshold && !above && now < DEATH_AT) falseAlarms++;
      if (phi >= stream.threshold && now >= DEATH_AT) detection = Math.min(detection, now - DEATH_AT);
      above = phi >= stream.threshold;
    }
    return { points, falseAlarms, detection };
  }
  var RUNS = 20;
  var phiLesson = defineLesson(
    "phi",
    "how phi changes while heartbeats come late, get lost, pause and end",
    options,
    (stream) => {
      const shown = phiCurve(stream);
      const runs = listSeeds(stream.seed, RUNS).map((seed2) => phiCurve({ ...stream, seed: seed2 }));
      const alarms = runs.reduce((sum, run) => sum + run.falseAlarms, 0);
      const times = runs.map((run) => run.detection).sort((a, b) => a - b);
      const median = times[RUNS / 2] ?? Infinity;
      const seconds = (time) => time === Infinity ? "not within 10 s" : `${formatFixed(time / 1e3, 2)} s`;
      return {
        text: formatLessonText(
          [`Heartbeats each second; a pause of ${stream.pause} ms after 20 s, death after 40 s.`],
          [
            ["", "this run", `${RUNS} runs`],
            ["false alarms", shown.falseAlarms, alarms],
            ["death noticed after", seconds(shown.detection), seconds(median)],
            ["highest phi before", formatFixed(findPeakBeforeCrash(shown)), ""]
          ]
        ),
        measures: {
          falseAlarms: shown.falseAlarms,
          falseAlarmsInAll: alarms,
          detection: shown.detection / 1e3,
          medianDetection: median / 1e3,
          highest: Math.round(findPeakBeforeCrash(shown) * 10) / 10
        },
        figure: plotPhiCurve(stream, shown)
      };
    }
  );
  function findPeakBeforeCrash({ points }) {
    const before = points.filter(([seconds]) => seconds * 1e3 < DEATH_AT);
    return before.reduce((most, [, value]) => Math.max(most, value), 0);
  }
  function plotPhiCurve({ threshold }, { points }) {
    return renderLessonPlot({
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
    const element = document.createElementNS(SVG, name);
    for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, String(value));
    element.textContent = content;
    return element;
  }
  function createControl(name) {
    const control = document.createElement(name);
    control.autocomplete = "off";
    return control;
  }
  function slider(label, range, unit, onChange) {
    const element = document.createElement("label");
    const words = document.createElement("span");
    const input = createControl("input");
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
    element.append(words, input);
    return {
      element,
      get value() {
        return Number(input.value);
      }
    };
  }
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
  function said() {
    const element = document.createElement("div");
    const seen = document.createElement("p");
    const heard = document.createElement("p");
    seen.className = "said";
    seen.setAttribute("aria-hidden", "true");
    heard.className = "heard";
    heard.setAttribute("role", "status");
    element.append(seen, heard);
    return {
      element,
      say(text) {
        seen.textContent = text;
        heard.textContent = text;
      }
    };
  }

  // book/interactive/phi-figure.ts
  var WIDTH2 = 460;
  var HEIGHT2 = 260;
  var LEFT = 34;
  var RIGHT = 20;
  var BOTTOM = 30;
  var TOP = 12;
  var MOST = 28;
  var LABEL = "phi over 50 seconds, with a pause after 20 and the death of the sender after 40";
  function x(seconds) {
    return LEFT + seconds / (END / 1e3) * (WIDTH2 - LEFT - RIGHT);
  }
  function y(phi) {
    return HEIGHT2 - BOTTOM - Math.min(phi, MOST) / MOST * (HEIGHT2 - BOTTOM - TOP);
  }
  function frame() {
    const across = [0, 8, 16, 24].flatMap((phi) => [
      shape("line", { x1: LEFT, y1: y(phi), x2: WIDTH2 - RIGHT, y2: y(phi), class: "grid" }),
      shape("text", { x: LEFT - 6, y: y(phi) + 4, "text-anchor": "end" }, String(phi))
    ]);
    const along = [0, 10, 20, 30, 40, 50].map(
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
      shape("text", { x: LEFT - 6, y: TOP + 4, "text-anchor": "end" }, "phi"),
      shape("text", { x: x(20) + 4, y: TOP + 10 }, "pause"),
      shape("text", { x: x(40) + 4, y: TOP + 10 }, "death")
    ];
    return [...across, ...along, ...marks, ...names];
  }
  function build(place) {
    let seed2 = 7;
    const picture = drawing(WIDTH2, HEIGHT2, LABEL);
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
      const curve = phiCurve(given);
      const points = curve.points.map(
        ([seconds, phi]) => `${x(seconds).toFixed(1)},${y(phi).toFixed(1)}`
      );
      const level = y(given.threshold);
      picture.replaceChildren(
        ...frame(),
        shape("line", {
          x1: LEFT,
          y1: level,
          x2: WIDTH2 - RIGHT,
          y2: level,
          class: "line s1",
          "stroke-dasharray": "7 3"
        }),
        shape("text", { x: LEFT + 4, y: level - 6 }, `threshold ${given.threshold}`),
        shape("polyline", { points: points.join(" "), class: "line s0" })
      );
      words.say(verdict(curve));
    }
    const controls = [jitter, loss, pause, threshold, allowed].map(({ element }) => element);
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
