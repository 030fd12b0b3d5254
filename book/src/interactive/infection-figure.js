"use strict";
(() => {
  // src/base/assert.ts
  var Bug = class extends Error {
    name = "Bug";
  };
  function assert(condition, invariant) {
    if (!condition) throw new Bug(`assertion failed: ${invariant}`);
  }
  function assertNever(value, what = "kind") {
    throw new Bug(`unexpected ${what}: ${JSON.stringify(value)}`);
  }
  function at(list, index) {
    const value = list[index];
    if (value === void 0)
      throw new Bug(`index ${index} is out of bounds for length ${list.length}`);
    return value;
  }
  function assertDefined(value, description) {
    if (value === void 0 || value === null) throw new Bug(`missing: ${description}`);
    return value;
  }

  // src/base/math.ts
  var LN2 = 0.6931471805599453;
  var MIN_EXPONENT = -746;
  var MAX_EXPONENT = 710;
  function ln(x) {
    if (x === 0) return -Infinity;
    if (x === Infinity) return Infinity;
    if (x < 0) return NaN;
    let power = 0;
    let mantissa = x;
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
  function exp(x) {
    if (x < MIN_EXPONENT) return 0;
    if (x > MAX_EXPONENT) return Infinity;
    const power = Math.round(x / LN2);
    const rest = x - power * LN2;
    let sum = 1;
    for (let n = 16; n >= 1; n--) sum = 1 + rest * sum / n;
    const step = power < 0 ? 0.5 : 2;
    for (let i = Math.abs(power); i > 0; i--) sum *= step;
    return sum;
  }

  // simulations/scenarios/measures/node-states.ts
  function listReceipts({
    receivers,
    delays,
    senders,
    otherReceipts
  }) {
    const due = receivers.map((receiver, i) => ({
      receiver,
      delay: at(delays, i),
      sender: senders[i] ?? null
    }));
    return [...due, ...otherReceipts].sort((one, other) => one.delay - other.delay);
  }
  function listNodeStates(propagation, uptime) {
    const { kind, about, since, receivers, delays, missed, excluded } = propagation;
    const receipts = Map.groupBy(listReceipts(propagation), ({ receiver }) => receiver);
    const downtimes = Map.groupBy(uptime.downtimes, ({ name }) => name);
    const awaitedUntil = new Map([
      ...excluded.map((name) => [name, 0]),
      ...receivers.map((name, i) => [name, at(delays, i)]),
      ...missed.map((name) => [name, Infinity])
    ]);
    const listStates = (name) => {
      const getFreshState = (ms) => kind === "fact" || ms <= (awaitedUntil.get(name) ?? -1) ? "lacks" : "unconcerned";
      const events = [
        ...(downtimes.get(name) ?? []).flatMap((downtime) => listEvents(downtime, since)),
        ...name === about && kind !== "fall" ? [{ ms: 0, kind: "receipt" }] : [],
        ...(receipts.get(name) ?? []).map(
          ({ delay, sender }) => ({ ms: round(delay), kind: "receipt", sender })
        )
      ].sort((one, other) => one.ms - other.ms);
      let isDown = false;
      let known = getFreshState(0);
      const changes = [{ ms: 0, state: known }];
      for (const event of events) {
        const ms = Math.max(0, event.ms);
        if (event.kind !== "receipt") isDown = event.kind === "stop";
        if (event.kind === "start") known = getFreshState(ms);
        if (event.kind === "receipt") known = "knows";
        const state = isDown ? "down" : known;
        if (changes.at(-1)?.ms === ms) changes.pop();
        const sender = "sender" in event ? event.sender : null;
        if (state !== changes.at(-1)?.state) changes.push({ ms, state, ...sender && { sender } });
      }
      return changes;
    };
    return new Map(uptime.nodes.map((name) => [name, listStates(name)]));
  }
  function listEvents({ from, to, isSameProcess }, since) {
    const stop = { ms: round(from - since), kind: "stop" };
    if (to === null) return [stop];
    return [stop, { ms: round(to - since), kind: isSameProcess === true ? "resume" : "start" }];
  }
  function round(ms) {
    return Math.round(ms * 1e3) / 1e3;
  }

  // simulations/command/report/spread-layout.ts
  function layOutSpread(title, colour, propagation, uptime) {
    const { about, receivers, missed, delays, audience, superseded } = propagation;
    const { nodes: names = [about, ...receivers, ...missed], downtimes = [] } = uptime ?? {};
    const statesByName = listNodeStates(propagation, { nodes: names, downtimes });
    const tree = buildTree(propagation, names);
    for (const node of tree.toReversed())
      if (node.parent !== void 0) node.parent.leaves += Math.max(1, node.leaves);
    const { leaves } = at(tree, 0);
    const rings = Math.max(...tree.map(({ depth }) => depth));
    const radiusOf = (depth) => depth === 0 ? 0 : round2(exp(0.7 * ln(depth / rings)));
    const nodes = tree.map((node) => {
      const { name, isReached, parent, depth } = node;
      const width = Math.max(1, node.leaves);
      if (parent !== void 0) {
        node.nextLeaf = parent.nextLeaf;
        parent.nextLeaf += width;
      }
      const angle = 2 * Math.PI * (node.nextLeaf + width / 2) / Math.max(1, leaves);
      const radius = isReached ? radiusOf(depth) : 1;
      const position = { x: round2(radius * Math.sin(angle)), y: round2(-radius * Math.cos(angle)) };
      return { name, ...position, states: statesByName.get(name) ?? [] };
    });
    const hasChanges = nodes.some(
      ({ states }) => states.slice(1).some(({ state }) => state !== "knows")
    );
    const coverage = { due: audience + superseded, delays: delays.map(round2) };
    return {
      title,
      colour,
      nodes,
      ...(hasChanges || missed.length > 0) && { coverage },
      rings: Array.from({ length: rings }, (_, i) => radiusOf(i + 1))
    };
  }
  function buildTree(propagation, names) {
    const byName = /* @__PURE__ */ new Map();
    const add = (name, isReached, parent) => {
      const depth = parent === void 0 ? 0 : parent.depth + 1;
      if (!byName.has(name))
        byName.set(name, { name, isReached, parent, depth, leaves: 0, nextLeaf: 0 });
    };
    add(propagation.about, true);
    const root = byName.get(propagation.about);
    for (const { receiver, sender } of listReceipts(propagation))
      add(receiver, true, byName.get(sender) ?? root);
    for (const name of names) add(name, false, root);
    return [...byName.values()];
  }
  function round2(value) {
    return Math.round(value * 1e3) / 1e3;
  }

  // simulations/command/report/spread-player.ts
  function createSpreadPlayer({ picture, button: button2, slider: slider2 }) {
    let spreads = [];
    let times = [0];
    let timer;
    const player = {
      load(loaded) {
        spreads = loaded;
        times = listFrameTimes(spreads);
        slider2.max = String(times.length - 1);
        player.pause();
        player.show(times.length - 1);
      },
      play() {
        player.pause();
        if (slider2.value === slider2.max) player.show(0);
        button2.textContent = "Pause";
        timer = setInterval(() => {
          player.show(Number(slider2.value) + 1);
          if (Number(slider2.value) >= times.length - 1) player.pause();
        }, 7e3 / times.length);
      },
      pause() {
        clearInterval(timer);
        timer = void 0;
        button2.textContent = "Play";
      },
      show(frame) {
        const now = times[frame] ?? times.at(-1) ?? 0;
        const columns = picture.clientWidth < 480 ? 1 : spreads.length;
        picture.innerHTML = renderSpreads(
          spreads,
          [now],
          columns,
          (markup, from, until) => from <= now && now < until ? markup : ""
        );
        slider2.value = String(frame);
        const states = spreads.map(
          (spread) => `${spread.title}: ${describeSpread(spread, now)} ${describeCoverage(spread, now)}`.trim()
        );
        slider2.setAttribute("aria-valuetext", [formatClock(now), ...states].join("; "));
      }
    };
    button2.addEventListener("click", () => timer === void 0 ? player.play() : player.pause());
    slider2.addEventListener("input", () => {
      player.pause();
      player.show(Number(slider2.value));
    });
    return player;
  }
  function listFrameTimes(spreads) {
    const steps = 30;
    const pickTimes = ({ nodes }, ofReceipts) => {
      const latestFirst = nodes.flatMap(
        ({ states }) => states.filter(
          ({ ms, state }) => ofReceipts ? state === "knows" : state !== "knows" && ms > 0
        )
      ).map(({ ms }) => ms).sort((a, b) => b - a);
      const times2 = ofReceipts ? latestFirst : [...new Set(latestFirst)];
      return times2.filter((_, i) => i % Math.ceil(times2.length / steps) === 0);
    };
    const times = spreads.flatMap((spread) => pickTimes(spread, true));
    const lastReceipt = Math.max(0, ...times);
    times.push(...spreads.flatMap((spread) => pickTimes(spread, false)));
    for (let step = 0; step < steps; step++) times.push(lastReceipt * step / steps);
    return [...new Set(times)].sort((a, b) => a - b);
  }
  function renderSpreads(spreads, times, columns, timed) {
    const panelWidth = 340;
    const panelHeight = spreads.some(({ coverage }) => coverage) ? 396 : 372;
    const clockHeight = 30;
    const width = panelWidth * columns;
    const [hasCrosses, hasUnconcerned] = ["down", "unconcerned"].map(
      (shown) => spreads.some(
        ({ nodes }) => nodes.some(({ states }) => states.some(({ state }) => state === shown))
      )
    );
    const legendTop = clockHeight + panelHeight * Math.ceil(spreads.length / columns);
    const height = legendTop + (hasCrosses || hasUnconcerned ? 44 : 24);
    const panels = spreads.map((spread, i) => {
      const x = panelWidth * (i % columns + 0.5);
      const y = clockHeight + panelHeight * Math.floor(i / columns);
      const counts = times.map(
        (now, frame) => timed(
          `<text y="34">${describeSpread(spread, now)}</text>` + (spread.coverage ? `<text y="386" font-size="13">${describeCoverage(spread, now)}</text>` : ""),
          now,
          times[frame + 1] ?? Infinity
        )
      );
      return `<g transform="translate(${x} ${y})"><text y="16" font-weight="600">${toXmlText(spread.title)}</text>${counts.join("")}<g transform="translate(0 206)">${renderTree(spread, timed)}</g></g>`;
    });
    const clock = times.map(
      (now, frame) => timed(
        `<text x="${width / 2}" y="18" font-size="16">After ${formatClock(now)}</text>`,
        now,
        times[frame + 1] ?? Infinity
      )
    );
    const legend = `<g transform="translate(${width / 2 - 150} ${legendTop + 12})" text-anchor="start" font-size="13"><circle cx="4" r="4"/><text x="14" y="4">knows</text><circle cx="78" r="4" fill="none" stroke="currentColor"/><text x="88" y="4">does not</text><path d="M162 0h18" stroke="currentColor"/><text x="186" y="4">who told whom</text>` + (hasCrosses ? '<path d="M0 16l8 8m-8 0l8-8" stroke="currentColor"/><text x="14" y="24">does not run</text>' : "") + (hasUnconcerned ? '<circle cx="166" cy="20" r="4" opacity=".25"/><text x="186" y="24">is not concerned</text>' : "") + "</g>";
    return `<svg xmlns="http://www.w3.org/2000/svg" role="img" aria-label="Who told whom, as a tree for each protocol" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" fill="currentColor" font-family="Inter, system-ui, sans-serif" font-size="14" text-anchor="middle">${clock.join("")}${panels.join("")}${legend}</svg>`;
  }
  function renderTree({ colour, nodes, rings, edges = [] }, timed) {
    const radius = 156;
    const size = Math.max(1, Math.min(7, 40 / Math.sqrt(nodes.length))).toFixed(1);
    const points = nodes.map(({ x, y }) => [(x * radius).toFixed(1), (y * radius).toFixed(1)]);
    const hops = rings.map((ring) => `<circle r="${(ring * radius).toFixed(1)}"/>`);
    const waiting = edges.map(
      (ends) => `<path d="M${ends.map((end) => (end * radius).toFixed(1)).join(" ")}" stroke-opacity=".25"/>`
    );
    const informed = [];
    const pointsByName = new Map(nodes.map(({ name }, i) => [name, points[i]?.join(" ")]));
    for (const [i, { name, states }] of nodes.entries()) {
      const [x, y] = points[i] ?? [];
      const dot = `<circle cx="${x}" cy="${y}" r="${size}"`;
      const arm = i === 0 ? 6 : Number(size);
      for (const [j, { ms, state, sender }] of states.entries()) {
        const until = states[j + 1]?.ms ?? Infinity;
        const tooltip = `<title>${toXmlText(name)}${state === "knows" ? `, ${formatClock(ms)}` : ""}</title>`;
        const marks = {
          knows: `${dot} class="knows">${tooltip}</circle>`,
          lacks: `${dot} pointer-events="all">${tooltip}</circle>`,
          unconcerned: `${dot} fill="currentColor" stroke="none" opacity=".25">${tooltip}</circle>`,
          down: `<path d="M${x} ${y}m-${arm}-${arm}l${2 * arm} ${2 * arm}m-${2 * arm} 0l${2 * arm}-${2 * arm}" stroke-width="${arm / 2}" class="down">${tooltip}</path>`
        };
        const line = sender === void 0 ? "" : `<path d="M${pointsByName.get(sender)} ${x} ${y}"/>`;
        if (state === "knows") informed.push(timed(line + marks.knows, ms, until));
        if (state === "knows" && until < Infinity) informed.push(timed(line, until, Infinity));
        const isCovered = state === "lacks" && states.length === 2 && states[1]?.state === "knows";
        if (isCovered) waiting.push(`${dot}/>`);
        else if (state !== "knows") waiting.push(timed(marks[state], ms, until));
      }
    }
    return `<g fill="none" stroke="currentColor"><g stroke-opacity=".1">${hops.join("")}</g><g stroke-opacity=".5">${waiting.join("")}</g></g><g fill="${colour}" stroke="${colour}">${informed.join("")}</g>`;
  }
  function describeSpread({ nodes, coverage }, now) {
    const present = nodes.flatMap(({ states }) => states.findLast(({ ms }) => ms <= now) ?? []);
    const times = present.flatMap(({ ms, state }) => state === "knows" ? ms : []);
    const count = times.length + present.filter(({ state }) => state === "lacks").length;
    if (coverage) return `${times.length} of ${count} that run know`;
    const completion = count > 0 && times.length === count ? ` after ${formatClock(Math.max(...times))}` : "";
    return `${times.length} of ${count} know${completion}`;
  }
  function describeCoverage({ coverage }, now) {
    if (coverage === void 0) return "";
    const { due, delays } = coverage;
    const count = delays.filter((delay) => delay <= now).length;
    const completion = count > 0 && count === due ? ` after ${formatClock(delays.at(-1) ?? 0)}` : "";
    return `coverage: ${count} of ${due} due receipts${completion}`;
  }
  function formatClock(ms) {
    return ms < 1e3 ? `${ms.toFixed(ms < 10 ? 1 : 0)} ms` : `${(ms / 1e3).toFixed(2)} s`;
  }
  function toXmlText(text2) {
    return text2.replaceAll(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  }

  // simulations/protocols/custom/error-location.ts
  var PACKAGE_FOLDER = /(\/.*?)\/(?:(dist)\/(?!.*\/dist\/)|simulations\/protocols\/custom\/)/;
  function findUserFrame(thrown) {
    const [, root, built] = PACKAGE_FOLDER.exec(listFrames(new Error())[0] ?? "") ?? [];
    const ownFolders = (built ? ["dist"] : ["src", "simulations"]).map((name) => `${root}/${name}/`);
    return listFrames(thrown).find(
      (frame) => !/[ (]node:/.test(frame) && !ownFolders.some((folder) => frame.includes(folder))
    );
  }
  function formatErrorLocation(thrown) {
    return `${String(thrown)} ${findUserFrame(thrown) ?? ""}`.trim();
  }
  function listFrames(thrown) {
    const stack = thrown instanceof Error ? thrown.stack ?? "" : "";
    return stack.match(/(?<=^ {4})at .*:\d+:\d+\)?$/gm) ?? [];
  }

  // simulations/protocols/custom/custom-node.ts
  var EVENT_KINDS = /* @__PURE__ */ new Set(["up", "down", "suspect", "refuted", "fact"]);
  var MAX_ACTIONS_PER_SECOND = 2e4;
  var MAX_ACTIONS_PER_PEER = 200;
  var LATEST_TIME = 2 ** 40;
  var ProtocolError = class extends Error {
    name = "ProtocolError";
  };
  var CustomProtocolNode = class {
    name;
    machine;
    /** The members that this node considers up, including itself. */
    table;
    /** Whether other nodes have the same `table` object. */
    isTableShared = true;
    /** When `publish` was last called, by the node's clock. */
    publishedAt;
    maxActions;
    /** What the node has done in the present second of its clock. */
    second = 0;
    wakes = 0;
    messages = 0;
    /** @param table the members that are known to be up from the start; copied before a change */
    constructor(name, table, nodeCount, start) {
      this.maxActions = MAX_ACTIONS_PER_SECOND + MAX_ACTIONS_PER_PEER * nodeCount;
      this.name = name;
      this.table = table;
      this.setUp(name, true);
      const machine = this.callGuarded("start", start);
      if (!isMachine(machine))
        throw new ProtocolError("start() must return an object with receive() and wake()");
      this.machine = machine;
    }
    get wakeAt() {
      const at2 = this.machine.wakeAt;
      if (typeof at2 === "number" && !Number.isNaN(at2))
        return at2 > LATEST_TIME ? Infinity : Math.max(0, at2);
      throw new ProtocolError(`wakeAt of ${this.name} must be a time, not ${String(at2)}`);
    }
    /** What the protocol's `observe` sees of this node. */
    get state() {
      const { machine } = this;
      return this.callGuarded(
        "state",
        () => typeof machine.state === "function" ? machine.state.call(machine) : machine.state
      );
    }
    /** Only murmur's protocol exposes phi. */
    phi() {
      return null;
    }
    receive(from, bytes, via, now) {
      return this.invoke("receive", now, () => this.machine.receive(from, bytes, now, via));
    }
    wake(now) {
      return this.invoke("wake", now, () => this.machine.wake(now));
    }
    command(command2, now) {
      const { machine } = this;
      if (command2.kind === "leave") return this.invoke("leave", now, () => machine.leave?.(now) ?? []);
      if (machine.publish === void 0)
        throw new ProtocolError(
          `the scenario makes ${this.name} publish metadata, but the protocol has no publish()`
        );
      this.publishedAt = now;
      return this.invoke(
        "publish",
        now,
        () => machine.publish?.(command2.key, command2.value, now) ?? []
      );
    }
    closed(peer, why, now) {
      return this.invoke("closed", now, () => this.machine.closed?.(peer, why, now) ?? []);
    }
    /** Never called: these machines store nothing. */
    stored() {
      return [];
    }
    invoke(method, now, call) {
      const effects = this.callGuarded(method, call);
      if (!isList(effects))
        throw this.createResultError(method, "a value that is not a list of effects");
      let messages2 = 0;
      for (const effect of effects) {
        if (!isEffect(effect))
          throw this.createResultError(
            method,
            `${formatTruncated(effect)}, which is not a valid effect`
          );
        if (effect.kind !== "event") messages2++;
        else if (effect.event.kind === "up" || effect.event.kind === "down")
          this.setUp(effect.event.member, effect.event.kind === "up");
      }
      this.countActions(method === "wake", messages2, now);
      return effects;
    }
    setUp(member, isUp) {
      if (this.table.isUp(member) === isUp) return;
      if (this.isTableShared) this.table = this.table.copy();
      this.isTableShared = false;
      this.table.setUp(member, isUp);
    }
    /** @throws {ProtocolError} if the node is so busy that its run would never end */
    countActions(hasWoken, sent, now) {
      const second = Math.floor(now / 1e3);
      if (second !== this.second) {
        this.second = second;
        this.wakes = this.messages = 0;
      }
      if (hasWoken) this.wakes++;
      this.messages += sent;
      const { name, wakes, messages: messages2 } = this;
      if (wakes + messages2 <= this.maxActions) return;
      const advice = hasWoken && this.wakeAt < now + 1 ? `At ${now} ms, wake() left wakeAt at ${this.wakeAt}. Set it to a later time, or to Infinity.` : "Check that a node does not answer or forward the same message again and again.";
      throw new ProtocolError(
        `${name} woke ${wakes} times and sent ${messages2} messages within a simulated second. ${advice}`
      );
    }
    callGuarded(method, call) {
      try {
        return call();
      } catch (thrown) {
        throw new ProtocolError(`${method}() of ${this.name} failed: ${formatErrorLocation(thrown)}`);
      }
    }
    createResultError(method, description) {
      return new ProtocolError(`${method}() of ${this.name} returned ${description}`);
    }
  };
  function isList(value) {
    return Array.isArray(value);
  }
  function isMachine(value) {
    if (typeof value !== "object" || value === null) return false;
    return ["receive", "wake"].every((method) => typeof Reflect.get(value, method) === "function");
  }
  function isEffect(value) {
    if (typeof value !== "object" || value === null || !("kind" in value)) return false;
    if (value.kind === "event") {
      const event = "event" in value ? value.event : void 0;
      if (typeof event !== "object" || event === null) return false;
      return EVENT_KINDS.has(Reflect.get(event, "kind")) && typeof Reflect.get(event, "member") === "string";
    }
    if (value.kind !== "send" && value.kind !== "stream") return false;
    return "to" in value && typeof value.to === "string" && "bytes" in value && value.bytes instanceof Uint8Array;
  }
  function formatTruncated(value) {
    const text2 = JSON.stringify(value);
    return typeof text2 === "string" ? text2.slice(0, 80) : "nothing";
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
    constructor(seed, a, b, c) {
      this.seed = seed | 0;
      this.a = a | 0;
      this.b = b | 0;
      this.c = c | 0;
      for (let i = 0; i < WARM_UP_ROUNDS; i++) this.bits();
    }
    /** @param seed any integer; only the low 53 bits are used */
    static from(seed) {
      const low = seed >>> 0;
      const high = Math.floor(seed / 4294967296) >>> 0;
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

  // simulations/protocols/custom/reported-members.ts
  var ReportedMembers = class _ReportedMembers {
    /** Equal digests mean equal views. */
    digest = 0;
    /** The number of members that are up. */
    present = 0;
    /** Shared with other views. */
    initial;
    /** The members whose state differs from the initial one; bounded by the nodes of the scenario. */
    changed = /* @__PURE__ */ new Set();
    constructor(names = []) {
      this.initial = new Set(names);
      this.present = this.initial.size;
      for (const name of this.initial) this.digest ^= hashName(name);
    }
    /** Returns an independent view with the same members. */
    copy() {
      const view = new _ReportedMembers();
      view.initial = this.initial;
      view.digest = this.digest;
      view.present = this.present;
      for (const name of this.changed) view.changed.add(name);
      return view;
    }
    isUp(name) {
      return this.initial.has(name) !== this.changed.has(name);
    }
    setUp(name, isUp) {
      if (this.isUp(name) === isUp) return;
      if (!this.changed.delete(name)) this.changed.add(name);
      this.present += isUp ? 1 : -1;
      this.digest ^= hashName(name);
    }
  };
  function hashName(name) {
    let hash = name.length;
    for (let i = 0; i < name.length; i++) hash = scramble(hash, name.charCodeAt(i));
    return hash;
  }

  // src/gossip/identity.ts
  var HOST_ID_CACHE_SLOTS = 2048;
  var hostIdCache = Array.from({ length: HOST_ID_CACHE_SLOTS });
  function hostIdFromWords(a, b, c, d) {
    const slot = (a ^ d) & HOST_ID_CACHE_SLOTS - 1;
    const cached = hostIdCache[slot];
    if (cached !== void 0) {
      const { words } = cached;
      if (words[0] === a && words[1] === b && words[2] === c && words[3] === d) return cached.hostId;
    }
    const hostId = `${formatHighHalf(a)}${formatLowHalf(a)}-${formatHighHalf(b)}-${formatLowHalf(b)}-${formatHighHalf(c)}-${formatLowHalf(c)}${formatHighHalf(d)}${formatLowHalf(d)}`;
    hostIdCache[slot] = { words: [a, b, c, d], hostId };
    return hostId;
  }
  var HEX_BY_BYTE = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
  function formatHighHalf(word) {
    return at(HEX_BY_BYTE, word >>> 24) + at(HEX_BY_BYTE, word >>> 16 & 255);
  }
  function formatLowHalf(word) {
    return at(HEX_BY_BYTE, word >>> 8 & 255) + at(HEX_BY_BYTE, word & 255);
  }

  // simulations/engine/addresses.ts
  var PREFIX = "10.";
  var SUFFIX = ":7946";
  var ZERO = "0".charCodeAt(0);
  var DOT = ".".charCodeAt(0);
  function addressForIndex(index) {
    return [`${PREFIX}${index >> 16}`, index >> 8 & 255, `${index & 255}${SUFFIX}`].join(".");
  }
  function parseHostIndex(address) {
    if (!address.startsWith(PREFIX)) return Infinity;
    let index = 0;
    let position = PREFIX.length;
    for (let part = 0; part < 3; part++) {
      if (part > 0 && address.charCodeAt(position++) !== DOT) return Infinity;
      const start = position;
      let octet = 0;
      for (; position < address.length; position++) {
        const digit = address.charCodeAt(position) - ZERO;
        if (digit < 0 || digit > 9) break;
        if (position > start && octet === 0) return Infinity;
        octet = 10 * octet + digit;
      }
      if (position === start || octet > 255) return Infinity;
      index = 256 * index + octet;
    }
    const hasSuffix = position + SUFFIX.length === address.length && address.startsWith(SUFFIX, position);
    return hasSuffix ? index : Infinity;
  }

  // src/base/machine.ts
  var NEVER = Number.POSITIVE_INFINITY;
  var STREAM_IDLE_TIMEOUT_MS = 5e3;

  // simulations/engine/clock.ts
  function toMicros(millis) {
    return Math.round(millis * 1e3);
  }
  var HostClock = class {
    /** The world time of the last rate change or jump. */
    changedAt = 0;
    /** The clock's reading at the last rate change or jump, in microseconds. */
    readingAtChange = 0;
    rate = 1;
    /** Returns the clock's reading at the given world time. */
    at(time) {
      return (this.readingAtChange + (time - this.changedAt) * this.rate) / 1e3;
    }
    /** Returns the earliest world time at which the clock reads at least `millis`. */
    when(millis) {
      if (millis === NEVER) return NEVER;
      let time = Math.ceil((millis * 1e3 - this.readingAtChange) / this.rate) + this.changedAt;
      while (this.at(time) < millis) time++;
      return time;
    }
    jump(time, by) {
      assert(by >= 0, "a monotonic clock never goes back");
      this.rebase(time);
      this.readingAtChange += toMicros(by);
    }
    /** @param rate clock seconds per second of world time */
    setRate(time, rate) {
      assert(rate > 0, "a positive clock rate");
      this.rebase(time);
      this.rate = rate;
    }
    rebase(time) {
      this.readingAtChange += (time - this.changedAt) * this.rate;
      this.changedAt = time;
    }
  };

  // simulations/engine/cpu-costs.ts
  var AGENT_CPU_COSTS_US = {
    /** Starting the process without a code cache, until it opens its sockets. */
    start: 33e4,
    /** Handling any input, such as a message or a timer. */
    step: 360,
    /** Sending a datagram or a frame. */
    send: 140,
    /** Each byte that is sent, received or written. */
    byte: 0.092,
    /** Opening or accepting a TCP connection, and closing it later. */
    connection: 380,
    /** Writing a key to disk. */
    write: 1200,
    /** Reacting to an event, and logging it. */
    event: 380,
    /** Computing the first ring record, for each of its bytes. */
    plannedByte: 2
  };
  var CpuMeter = class {
    /** All work so far. */
    amounts = {};
    /** Its cost. */
    used = 0;
    /** The part of `used` for which the process has not had a core yet. */
    owed = 0;
    /** When the connection with each peer was last used; bounded by the addresses of the run. */
    lastFrameAt;
    chargeStart() {
      this.charge("start");
    }
    chargeReceipt(from, bytes, via, now) {
      this.charge("byte", bytes.length);
      if (via === "stream") this.chargeConnection(from, now);
    }
    chargeStep(effects, plannedBytes, now) {
      this.charge("step");
      this.charge("plannedByte", plannedBytes);
      for (const effect of effects) {
        if (effect.kind === "event") this.charge("event");
        else {
          this.charge(effect.kind === "persist" ? "write" : "send");
          this.charge("byte", effect.bytes?.length ?? 0);
          if (effect.kind === "stream") this.chargeConnection(effect.to, now);
        }
      }
    }
    /** Drops the work that an exited process has not done, and its connections. */
    endProcess() {
      this.used -= this.owed;
      this.owed = 0;
      this.lastFrameAt = void 0;
    }
    /** Charges for a connection, unless the one with this peer is still open. */
    chargeConnection(peer, now) {
      this.lastFrameAt ??= /* @__PURE__ */ new Map();
      const idleTime = now - (this.lastFrameAt.get(peer) ?? -Infinity);
      if (idleTime > toMicros(STREAM_IDLE_TIMEOUT_MS)) this.charge("connection");
      this.lastFrameAt.set(peer, now);
    }
    charge(kind, amount = 1) {
      this.amounts[kind] = (this.amounts[kind] ?? 0) + amount;
      const cost = AGENT_CPU_COSTS_US[kind] * amount;
      this.used += cost;
      this.owed += cost;
    }
  };

  // simulations/engine/host.ts
  var MAX_BACKLOG = 200;
  var MAX_RELIABLE_BACKLOG = 1e5;
  var STEADY_CLOCK = new HostClock();
  var VirtualHost = class {
    // Every step reads these fields. They come first, so that they share two cache lines.
    /** The position in the kernel's list of hosts. */
    index;
    /** The source address of the host's packets. */
    address;
    /** Use `detachClock` to change it. */
    clock = STEADY_CLOCK;
    /** The state machine of the process; undefined while the process is not running. */
    node;
    /** The number of starts. Inputs scheduled before the latest start are dropped. */
    startCount = 0;
    /** The process handles no input until then, because it is stopped or busy. */
    pausedUntil = 0;
    /** The sockets neither send nor receive until then, while timers keep firing. */
    blockedUntil = 0;
    /** The processing time of each input; 0 unless the host is slow. */
    timePerInput = 0;
    /** The cores shared with other hosts. If undefined, steps take no time. */
    processor;
    /** When the timer fires next. */
    armedAt = NEVER;
    /** The wake-up time that the state machine requested in its last step. */
    dueAt = 0;
    bytesSent = 0;
    packetsSent = 0;
    meter;
    name;
    dc;
    /** Comes from the settings, so it may change with a restart. */
    rack;
    isTieBreaker;
    isStandby;
    isGossipOnly;
    seedNames;
    /** A function until the first use, which most protocols never make. */
    identity;
    /** The advertised address, if it differs from `address`. */
    advertised;
    /** The cluster name, if it differs from the world's. */
    cluster;
    /** The dead member that this host replaces in the ring; '' for a normal join. */
    replaces = "";
    /** Whether the host ever started from a stale disk, and so may have forgotten members. */
    hadStaleDisk = false;
    /** The offset of the host's wall clock. It persists across restarts. */
    wallClockOffset = 0;
    /** Whether disk writes succeed, fail, or never complete. */
    diskMode = "works";
    /** The maximum latency of a write, in addition to the base latency. */
    maxExtraWriteLatency = 0;
    /** When the last write will complete. Writes complete in order. */
    lastWriteDoneAt = 0;
    /** Whether a bare node's process exits when the node signals that it may or must stop. */
    exitsOnStop = true;
    /** Bounded by the keys of a node. */
    storedDisk;
    /** A backup of the disk, taken at each start but the first; bounded like the disk. */
    backupDisk;
    /** The most recently lost disk and its identity, in case it is found again. */
    lostDisk;
    /** The agent that has this node; undefined if the node runs bare, or not at all. */
    agent;
    /** Whether the whole machine is off, so that connections time out instead of being refused. */
    isPoweredOff = false;
    /** When the process last exited. */
    diedAt = 0;
    /** Set while the process is loading, and so has neither a state machine nor sockets. */
    onLoaded;
    /** Inputs taken from the backlog since the timer was last checked. */
    inputsSinceTimer = 0;
    /** Iterations of the event loop since the timer was last checked. */
    ticksSinceTimer = 0;
    /** The inputs that were waiting when the current iteration began, and still are. */
    inputsLeftInTick = 0;
    /** Inputs that arrived while the process was paused; bounded by the two limits above. */
    backlog = [];
    datagramsInBacklog = 0;
    constructor(name, index, location, hostId, address) {
      this.name = name;
      this.index = index;
      this.dc = location.dc;
      this.rack = location.rack;
      this.isTieBreaker = location.tieBreaker ?? false;
      this.isStandby = location.standby ?? false;
      this.isGossipOnly = location.gossipOnly ?? false;
      this.seedNames = location.seeds;
      this.identity = hostId;
      this.address = address;
    }
    get hostId() {
      if (typeof this.identity === "function") this.identity = this.identity(this.index);
      return this.identity;
    }
    set hostId(hostId) {
      this.identity = hostId;
    }
    get disk() {
      return this.storedDisk ??= /* @__PURE__ */ new Map();
    }
    set disk(disk) {
      this.storedDisk = disk;
    }
    /** The CPU time that its processes have used on a `processor`. */
    get cpu() {
      return this.meter ??= new CpuMeter();
    }
    /** Forgets the work for which the process has not had a core yet. */
    forgiveCpuDebt() {
      if (this.meter !== void 0) this.meter.owed = 0;
    }
    /** Returns a clock that may be changed without affecting other hosts. */
    detachClock() {
      if (this.clock === STEADY_CLOCK) this.clock = new HostClock();
      return this.clock;
    }
    /** Swaps the disk, and with it the host's identity. */
    changeDisk(hostId, disk) {
      this.lostDisk = { hostId: this.hostId, disk: this.disk };
      this.hostId = hostId;
      this.disk = disk;
      this.backupDisk = void 0;
    }
    /** Swaps in the most recently lost disk, with its identity. */
    reattachLostDisk() {
      if (this.lostDisk !== void 0) this.changeDisk(this.lostDisk.hostId, this.lostDisk.disk);
    }
    /** Replaces the disk with its backup, which may be stale. */
    restoreBackup() {
      this.hadStaleDisk = true;
      this.disk = new Map(this.backupDisk);
    }
    addToBacklog(input) {
      if (!this.hasRoomFor(input)) return;
      this.backlog.push(input);
      if (isDatagram(input)) this.datagramsInBacklog++;
    }
    takeFromBacklog() {
      const input = this.backlog.shift();
      if (input !== void 0 && isDatagram(input)) this.datagramsInBacklog--;
      return input;
    }
    /** Whether the backlog holds the message with this very array. */
    isInBacklog(bytes) {
      return this.backlog.some((input) => input.kind === "message" && input.bytes === bytes);
    }
    get hasBacklog() {
      return this.backlog.length > 0;
    }
    get backlogLength() {
      return this.backlog.length;
    }
    hasRoomFor(input) {
      if (!this.paysAgentCosts) return this.backlog.length < MAX_BACKLOG;
      return isDatagram(input) ? this.datagramsInBacklog < MAX_BACKLOG : this.backlog.length < MAX_RELIABLE_BACKLOG;
    }
    /** Whether CPU time is limited, and work costs what it costs an agent. */
    get paysAgentCosts() {
      return this.processor !== void 0 && this.processor.stepTime === void 0;
    }
    /** Whether the process is loading or running. */
    get hasProcess() {
      return this.node !== void 0 || this.onLoaded !== void 0;
    }
    /** Whether the process of the given start is still running. */
    isRunningSince(startCount) {
      return this.node !== void 0 && this.startCount === startCount;
    }
    /** Stops the process and discards its backlog. */
    stopProcess() {
      this.node = void 0;
      this.agent = void 0;
      this.onLoaded = void 0;
      this.backlog = [];
      this.datagramsInBacklog = 0;
      this.meter?.endProcess();
    }
    /** Resets the per-process state for a new start. The disk is retained. */
    resetForStart() {
      this.startCount++;
      this.isPoweredOff = false;
      this.pausedUntil = 0;
      this.blockedUntil = 0;
      this.lastWriteDoneAt = 0;
      this.inputsSinceTimer = 0;
      this.ticksSinceTimer = 0;
      this.inputsLeftInTick = 0;
      this.onLoaded = void 0;
      this.armedAt = NEVER;
      this.dueAt = 0;
      if (this.storedDisk?.size) this.backupDisk = new Map(this.disk);
    }
    write(key, bytes) {
      if (bytes === null) this.disk.delete(key);
      else this.disk.set(key, bytes);
      if (!this.backupDisk?.size) this.backupDisk = new Map(this.disk);
    }
  };
  function isDatagram(input) {
    return input.kind === "message" && input.via === "datagram";
  }

  // simulations/engine/delay.ts
  function drawDelay(delay, random) {
    switch (delay.kind) {
      case "constant":
        return delay.of;
      case "uniform":
        return random.between(delay.from, delay.to);
      case "exponential":
        return delay.from - delay.mean * ln(1 - random.between(0, 1));
      case "lognormal":
        return delay.median * exp(delay.sigma * drawNormal(random));
      case "samples":
        return random.pick(delay.of);
      default:
        return assertNever(delay);
    }
  }
  function drawNormal(random) {
    for (; ; ) {
      const x = random.between(-1, 1);
      const y = random.between(-1, 1);
      const square = x * x + y * y;
      if (square > 0 && square < 1) return x * Math.sqrt(-2 * ln(square) / square);
    }
  }

  // src/base/collections/cache.ts
  function getOrCompute(cache, key, compute) {
    const cached = cache.get(key);
    if (cached !== void 0) return cached;
    const value = compute(key);
    if (value !== void 0) cache.set(key, value);
    return value;
  }

  // simulations/engine/link-selection.ts
  function createLinkMatcher(selector) {
    const { between, isOneWay = false, from, to, offGraph } = selector;
    const senders = from && new Set(from);
    const receivers = to && new Set(to);
    const leads = (one, other) => between === void 0 || between[0] === one.dc && between[1] === other.dc;
    return (sender, receiver) => (senders?.has(sender.name) ?? true) && (receivers?.has(receiver.name) ?? true) && (leads(sender, receiver) || !isOneWay && leads(receiver, sender)) && offGraph?.get(sender.name)?.has(receiver.name) !== true;
  }
  var SelectorIndex = class {
    /** By the most selective condition of each selector; bounded by the selectors. */
    buckets = /* @__PURE__ */ new Map();
    constructor(selectors) {
      for (const [position, selector] of selectors.entries()) {
        const entry = { position, selector, matches: createLinkMatcher(selector) };
        for (const key of new Set(listKeys(selector)))
          getOrCompute(this.buckets, key, () => []).push(entry);
      }
    }
    /** Returns the selectors that select a link, in their given order. */
    find(from, to) {
      const keys = [ANY_LINK, `from ${from.name}`, `to ${to.name}`, toPairKey([from.dc, to.dc])];
      return keys.flatMap((key) => this.buckets.get(key)?.filter(({ matches }) => matches(from, to)) ?? []).sort((one, other) => one.position - other.position).map(({ selector }) => selector);
    }
  };
  var ANY_LINK = "";
  function listKeys({ between, from, to }) {
    if (between !== void 0) return [toPairKey(between)];
    return from?.map((name) => `from ${name}`) ?? to?.map((name) => `to ${name}`) ?? [ANY_LINK];
  }
  function toPairKey([one, other]) {
    return one < other ? `between ${one} ${other}` : `between ${other} ${one}`;
  }

  // simulations/engine/link-table.ts
  var MAX_CACHED_LINKS = 3e5;
  var LinkTable = class {
    base;
    /** Undefined without overrides. */
    overrides;
    /** The nodes that some override names; bounded by the scenario. */
    namedNodes;
    /** By sender and receiver; bounded by `MAX_CACHED_LINKS`. */
    cache = /* @__PURE__ */ new Map();
    cachedCount = 0;
    constructor(base, overrides) {
      this.base = base;
      const ordered = overrides.toSorted((a, b) => (a.offGraph ? 1 : 0) - (b.offGraph ? 1 : 0));
      this.overrides = overrides.length === 0 ? void 0 : new SelectorIndex(ordered);
      const names = overrides.flatMap(({ from = [], to = [], offGraph }) => [
        ...from,
        ...to,
        ...offGraph?.keys() ?? []
      ]);
      this.namedNodes = new Map(names.map((name, index) => [name, index]));
    }
    get(from, to) {
      const { overrides, namedNodes, cache } = this;
      if (overrides === void 0) return this.base;
      const sender = namedNodes.get(from.name) ?? from.dc;
      const receiver = namedNodes.get(to.name) ?? to.dc;
      const cached = cache.get(sender)?.get(receiver);
      if (cached !== void 0) return cached;
      const link = overrides.find(from, to).reduce((sum, each) => ({ ...sum, ...each.link }), this.base);
      if (++this.cachedCount % MAX_CACHED_LINKS === 0) cache.clear();
      getOrCompute(cache, sender, () => /* @__PURE__ */ new Map()).set(receiver, link);
      return link;
    }
  };

  // simulations/engine/links.ts
  var FAULT_FREE_LINK = {
    delay: { kind: "uniform", from: 0.2, to: 0.8 },
    loss: 0,
    repeated: 0,
    late: 0,
    lateMax: 100,
    capacity: null
  };
  var STREAM_TIMEOUT_MS = 3e3;
  var INITIAL_RETRANSMIT_MS = 200;
  var MAX_QUEUE_DELAY_US = 5e5;
  var STREAM_PRUNE_THRESHOLD = 4096;
  var Links = class {
    random;
    base;
    /** Later overrides take precedence; bounded by the scenario. */
    overrides;
    table;
    /**
     * The arrival time of the last frame for each pair of hosts; bounded, because past entries are
     * pruned.
     */
    lastFrameArrivals = /* @__PURE__ */ new Map();
    pruneThreshold = STREAM_PRUNE_THRESHOLD;
    /** When a sender's queue to a datacenter will be empty; bounded by senders and datacenters. */
    busyUntil = /* @__PURE__ */ new Map();
    constructor(random, link, overrides = []) {
      this.random = random;
      this.base = link;
      this.overrides = [...overrides];
      this.table = new LinkTable(link, overrides);
    }
    /** The default link, before overrides. */
    get link() {
      return this.base;
    }
    set link(link) {
      this.base = link;
      this.rebuildTable();
    }
    /** Applies an override until `removeOverride` is called. */
    addOverride(override) {
      this.overrides.push(override);
      this.rebuildTable();
    }
    removeOverride(override) {
      const index = this.overrides.indexOf(override);
      if (index >= 0) this.overrides.splice(index, 1);
      this.rebuildTable();
    }
    getLink(from, to) {
      return this.table.get(from, to);
    }
    /**
     * Returns a datagram's arrival time, or `NEVER` if it is lost.
     *
     * @param loss the additional loss rate from network faults, 0..1
     */
    drawDatagramArrival(link, loss, now) {
      if (this.chance(link.loss) || this.chance(loss)) return NEVER;
      const late = this.chance(link.late) ? this.drawLateness(link) : 0;
      return now + this.drawDelay(link) + late;
    }
    /** Returns the arrival time of a datagram's duplicate, or `NEVER` if there is none. */
    drawDuplicateArrival(link, now) {
      return this.chance(link.repeated) ? now + this.drawDelay(link) + this.drawLateness(link) : NEVER;
    }
    /** Returns the delay of a frame's duplicate, or `NEVER` if there is none. */
    drawFrameDuplicateDelay({
      share,
      late
    }) {
      return this.chance(share) ? Math.round(this.random.between(0, late)) : NEVER;
    }
    /** Returns when the bytes will have left the sender, or `NEVER` if its queue is full. */
    enqueue(link, from, to, size, now) {
      if (link.capacity === null) return now;
      const pair = `${from.index} ${to.dc}`;
      const freeAt = Math.max(now, this.busyUntil.get(pair) ?? 0);
      if (freeAt - now > MAX_QUEUE_DELAY_US) return NEVER;
      const sentAt = freeAt + Math.ceil(size * 1e6 / link.capacity);
      this.busyUntil.set(pair, sentAt);
      return sentAt;
    }
    /**
     * Returns a frame's arrival time, which never precedes that of the previous frame, or `NEVER` if
     * the stream breaks.
     *
     * @param lag extra delay
     */
    drawFrameArrival(link, from, to, { loss, lag }, now) {
      let wait = this.drawDelay(link) + this.drawDelay(link) + this.drawDelay(link);
      let retransmitDelay = INITIAL_RETRANSMIT_MS;
      while (this.chance(link.loss) || this.chance(loss)) {
        wait += toMicros(retransmitDelay);
        retransmitDelay *= 2;
        if (wait > toMicros(STREAM_TIMEOUT_MS)) return NEVER;
      }
      const pair = from.index * 4294967296 + to.index;
      const arrival = Math.max(now + wait + lag, this.lastFrameArrivals.get(pair) ?? 0);
      if (this.lastFrameArrivals.size >= this.pruneThreshold) this.pruneStreams(now);
      this.lastFrameArrivals.set(pair, arrival);
      return arrival;
    }
    drawDelay(link) {
      return toMicros(drawDelay(link.delay, this.random));
    }
    drawLateness(link) {
      return toMicros(this.random.between(0, link.lateMax));
    }
    /** Draws no random number for a probability of 0, so that disabled faults do not change a run. */
    chance(share) {
      return share > 0 && this.random.between(0, 1) < share;
    }
    rebuildTable() {
      this.table = new LinkTable(this.base, this.overrides);
    }
    /** Drops the entries of frames that have arrived, which can no longer delay others. */
    pruneStreams(now) {
      for (const [pair, arrival] of this.lastFrameArrivals)
        if (arrival <= now) this.lastFrameArrivals.delete(pair);
      this.pruneThreshold = Math.max(STREAM_PRUNE_THRESHOLD, this.lastFrameArrivals.size * 2);
    }
  };

  // simulations/engine/network-faults.ts
  var NetworkFaults = class {
    /** Bounded by the scenario. */
    active = [];
    add(fault) {
      this.active.push(fault);
    }
    remove(fault) {
      const index = this.active.indexOf(fault);
      if (index >= 0) this.active.splice(index, 1);
    }
    /** The fraction of messages from one host to another that is lost, 0..1. */
    getLossRate(from, to, now) {
      let deliveryRate = 1;
      for (const fault of this.active) deliveryRate *= 1 - computeLossRate(fault, from, to, now);
      return 1 - deliveryRate;
    }
    get isEmpty() {
      return this.active.length === 0;
    }
    getLag(from, to) {
      let lag = 0;
      for (const fault of this.active)
        if (fault.kind === "lag" && fault.from.has(from) && fault.to.has(to)) lag += fault.by;
      return lag;
    }
    /** Whether connections from one host to another are refused, or datagrams dropped. */
    refuses(from, to, traffic) {
      for (const fault of this.active)
        if (fault.kind === "refuse" && fault.from.has(from) && fault.to.has(to)) {
          if (traffic === "streams" || fault.datagrams) return true;
        }
      return false;
    }
    /** Returns the fault that duplicates frames to a host, if there is one. */
    findDuplicateFault(to) {
      for (const fault of this.active)
        if (fault.kind === "duplicate" && fault.hosts.has(to)) return fault;
      return void 0;
    }
  };
  function computeLossRate(fault, from, to, now) {
    switch (fault.kind) {
      case "cut":
        return fault.from.has(from) && fault.to.has(to) ? 1 : 0;
      case "flipflop": {
        const { on, off, since } = fault;
        const isCut = (now - since) % (on + off) < on;
        return isCut && fault.from.has(from) && fault.to.has(to) ? 1 : 0;
      }
      case "partition":
        return fault.sides.get(from) === fault.sides.get(to) ? 0 : 1;
      case "lossy": {
        const out = fault.way !== "in" && fault.hosts.has(from);
        const into = fault.way !== "out" && fault.hosts.has(to);
        const { share } = fault;
        return out && into ? 1 - (1 - share) * (1 - share) : out || into ? share : 0;
      }
      case "lag":
      case "refuse":
      case "duplicate":
        return 0;
      default:
        return assertNever(fault);
    }
  }

  // simulations/engine/idle-connections.ts
  var IdleConnections = class {
    /** The connected peers of each host; bounded by the monitored peers. */
    peers = /* @__PURE__ */ new Map();
    open(one, other) {
      this.getPeers(one).add(other);
      this.getPeers(other).add(one);
    }
    isOpen(one, other) {
      return this.peers.get(one)?.has(other) === true;
    }
    close(one, other) {
      this.peers.get(one)?.delete(other);
      this.peers.get(other)?.delete(one);
    }
    /**
     * Closes all connections of a host.
     * @returns the peers that were connected
     */
    closeAll(host) {
      const others = [...this.peers.get(host) ?? []];
      for (const other of others) this.close(host, other);
      return others;
    }
    getPeers(host) {
      const others = this.peers.get(host) ?? /* @__PURE__ */ new Set();
      this.peers.set(host, others);
      return others;
    }
  };

  // simulations/engine/network.ts
  var DATAGRAM_OVERHEAD_BYTES = 42;
  var STREAM_OVERHEAD_BYTES = 400;
  var STREAM_PACKETS = 5;
  var SEGMENT_OVERHEAD_BYTES = 132;
  var SEGMENT_PACKETS = 2;
  var UNKNOWN_ADDRESS = -1;
  var Network = class {
    /**
     * A filter for tests: whether messages pass from one host to another. A stream needs both
     * directions.
     */
    passes = () => true;
    /** Called for every message that is sent. */
    onSent;
    /** Called for every delivery of a datagram that is scheduled: twice for a duplicated one. */
    onScheduled;
    /** Like `onSent`, for a listener that also needs the fate of the message. */
    follow;
    /** When the last of the datagrams that have been sent so far arrives. */
    lastArrivalAt = 0;
    links;
    faults = new NetworkFaults();
    connections = new IdleConnections();
    scheduler;
    /**
     * So many first addresses have the index of their host. Parsing one is faster than finding it in a
     * table that exceeds the processor's cache.
     */
    regularCount = 0;
    /** The index of each other address ever used; bounded by the run. */
    addressIndexes = /* @__PURE__ */ new Map();
    /** The current host of each address, by index; bounded by the run. */
    owners = [];
    constructor(links, scheduler) {
      this.links = links;
      this.scheduler = scheduler;
    }
    attach(host) {
      this.owners[this.registerAddress(host.address)] = host;
    }
    detach(host) {
      this.owners[this.registerAddress(host.address)] = void 0;
    }
    /** Returns the host that currently has this address. */
    at(address) {
      const index = this.findIndex(address);
      return index === void 0 ? void 0 : this.owners[index];
    }
    /** Like `at`, by the index of the address. */
    owner(index) {
      return this.owners[index];
    }
    findIndex(address) {
      const index = parseHostIndex(address);
      return index < this.regularCount ? index : this.addressIndexes.get(address);
    }
    /** Returns the index of an address, and assigns one if the address is new. */
    registerAddress(address) {
      const existing = this.findIndex(address);
      if (existing !== void 0) return existing;
      const index = this.owners.length;
      if (index === this.regularCount && parseHostIndex(address) === index) this.regularCount++;
      else this.addressIndexes.set(address, index);
      this.owners.push(void 0);
      return index;
    }
    sendDatagram(from, to, bytes, now) {
      const size = bytes.length + DATAGRAM_OVERHEAD_BYTES;
      from.bytesSent += size;
      from.packetsSent++;
      const destination = this.findIndex(to) ?? UNKNOWN_ADDRESS;
      const isKnownAddress = destination !== UNKNOWN_ADDRESS;
      const onFate = this.announce({
        at: now / 1e3,
        from,
        to,
        isKnownAddress,
        size,
        bytes,
        via: "datagram"
      });
      const target = this.owners[destination];
      if (target === void 0 || !this.passes(from, target)) return onFate?.("lost");
      const faults = this.faults.isEmpty ? void 0 : this.faults;
      if (faults?.refuses(from.index, target.index, "datagrams") === true) return onFate?.("refused");
      const loss = faults?.getLossRate(from.index, target.index, now) ?? 0;
      const link = this.links.getLink(from, target);
      if (loss === 1 || link.loss === 1 || bytes.length > (link.datagramLimit ?? Infinity))
        return onFate?.("lost");
      const sentAt = this.links.enqueue(link, from, target, size, now);
      const first = sentAt === NEVER ? NEVER : this.links.drawDatagramArrival(link, loss, sentAt);
      if (first === NEVER) return onFate?.("lost");
      const lag = faults?.getLag(from.index, target.index) ?? 0;
      this.deliverDatagram(first + lag, destination, from.address, bytes, onFate);
      const second = this.links.drawDuplicateArrival(link, sentAt);
      if (second === NEVER) return;
      this.deliverDatagram(second + lag, destination, from.address, bytes);
    }
    announce(sent) {
      this.onSent?.(sent);
      return this.follow?.(sent);
    }
    deliverDatagram(at2, to, from, bytes, onFate) {
      if (at2 > this.lastArrivalAt) this.lastArrivalAt = at2;
      this.onScheduled?.(at2 / 1e3, bytes);
      this.scheduler.deliver(at2, "datagram", to, from, bytes, onFate);
    }
    sendFrame(from, to, bytes, now, hold) {
      const target = this.at(to);
      const isOpen = hold !== void 0 && target !== void 0 && this.connections.isOpen(from, target);
      const size = bytes.length + (isOpen ? SEGMENT_OVERHEAD_BYTES : STREAM_OVERHEAD_BYTES);
      from.bytesSent += size;
      from.packetsSent += isOpen ? SEGMENT_PACKETS : STREAM_PACKETS;
      const isKnownAddress = target !== void 0 || this.findIndex(to) !== void 0;
      const onFate = this.announce({
        at: now / 1e3,
        from,
        to,
        isKnownAddress,
        size,
        bytes,
        via: "stream"
      });
      const fail = (fate, why) => {
        onFate?.(fate);
        this.failStream(from, to, why, now);
      };
      if (target === void 0 || !this.passes(from, target) || !this.passes(target, from))
        return fail("lost", "lost");
      if (!isOpen && this.faults.refuses(from.index, target.index, "streams"))
        return fail("refused", "refused");
      const arrival = this.computeFrameArrival(from, target, size, now);
      if (arrival === NEVER) return fail("lost", "lost");
      if (target.node === void 0) return fail("down", target.isPoweredOff ? "lost" : "refused");
      if (hold === "own") this.connections.open(from, target);
      const destination = this.registerAddress(to);
      this.scheduler.deliver(arrival, "stream", destination, from.address, bytes, onFate);
      const duplication = this.faults.findDuplicateFault(target.index);
      const late = duplication === void 0 ? NEVER : this.links.drawFrameDuplicateDelay(duplication);
      if (late < NEVER)
        this.scheduler.deliver(arrival + late, "stream", destination, from.address, bytes);
    }
    /**
     * Closes the connections of an exited process, as its operating system would. If the machine is
     * off, the peers are not notified.
     */
    closeConnections(ended, now) {
      for (const other of this.connections.closeAll(ended))
        if (!ended.isPoweredOff) this.notifyClosed(other, ended, now);
    }
    /** Closes the connection between two hosts at both ends, as a proxy could. */
    breakConnection(one, other, now) {
      if (!this.connections.isOpen(one, other)) return;
      this.connections.close(one, other);
      this.notifyClosed(one, other, now);
      this.notifyClosed(other, one, now);
    }
    notifyClosed(host, peer, now) {
      if (!this.passes(peer, host) || !this.passes(host, peer)) return;
      const arrival = this.computeFrameArrival(peer, host, SEGMENT_OVERHEAD_BYTES, now);
      if (arrival < NEVER) this.scheduler.close(arrival, host, peer.address, "ended");
    }
    computeFrameArrival(from, target, size, now) {
      const { faults, links } = this;
      const forwardLoss = faults.getLossRate(from.index, target.index, now);
      const reverseLoss = faults.getLossRate(target.index, from.index, now);
      const loss = 1 - (1 - forwardLoss) * (1 - reverseLoss);
      const link = links.getLink(from, target);
      if (loss === 1 || link.loss === 1 || links.getLink(target, from).loss === 1) return NEVER;
      const sentAt = links.enqueue(link, from, target, size, now);
      if (sentAt === NEVER) return NEVER;
      const lag = faults.getLag(from.index, target.index);
      return links.drawFrameArrival(link, from, target, { loss, lag }, sentAt);
    }
    failStream(host, peer, why, now) {
      const { links } = this;
      const other = this.at(peer);
      if (other !== void 0) this.connections.close(host, other);
      const drawRefusalDelay = () => links.drawDelay(links.getLink(host, other ?? host));
      const wait = why === "lost" ? toMicros(STREAM_TIMEOUT_MS) : drawRefusalDelay();
      this.scheduler.close(now + wait, host, peer, why);
    }
  };

  // simulations/engine/processor.ts
  var TIME_SLICE_US = 3e3;
  var Processor = class {
    /** If set, every step costs this much and is a turn of its own. Otherwise see `CpuMeter`. */
    stepTime;
    /** The fraction of a real core's speed that each core has. */
    speed;
    endsAt;
    /** When each core becomes idle; bounded by the cores. */
    freeAt;
    /**
     * @param cores may be a fraction, as a container's limit is
     * @param endsAt when the limit is lifted, which cuts a time slice short
     */
    constructor(cores, stepTime, endsAt = NEVER) {
      this.stepTime = stepTime;
      this.endsAt = endsAt;
      this.freeAt = Array.from({ length: Math.ceil(cores) }, () => 0);
      this.speed = cores / this.freeAt.length;
    }
    /** Estimates when a process will have had so many turns, if the queue keeps its length. */
    estimateEnd(now, turns) {
      const wait = Math.max(0, Math.min(...this.freeAt) - now);
      return this.cutShort(now, now + turns * (wait + Math.round(TIME_SLICE_US / this.speed)));
    }
    /**
     * Queues a turn on the first core to become idle.
     * @returns when the turn ends
     */
    work(now, cpuTime) {
      const core = this.freeAt.indexOf(Math.min(...this.freeAt));
      const done = Math.max(now, at(this.freeAt, core)) + Math.round(cpuTime / this.speed);
      this.freeAt[core] = done;
      return this.stepTime === void 0 ? this.cutShort(now, done) : done;
    }
    cutShort(now, end) {
      return Math.min(end, Math.max(now, this.endsAt));
    }
  };

  // simulations/engine/process-driver.ts
  var BASE_WRITE_LATENCY_US = 1e3;
  var MAX_INPUTS_BEFORE_TIMER = 32;
  var MAX_TICKS_BEFORE_TIMER = 64;
  var ProcessDriver = class {
    /** The total number of steps of all machines. */
    steps = 0;
    /** The source address of the message that is being handled, if any. */
    currentSender;
    deps;
    scheduler;
    constructor(deps) {
      this.deps = deps;
      this.scheduler = deps.scheduler;
    }
    /** Runs one step of a host's machine now, even if the process is paused. */
    runStep(host, step) {
      const { node } = host;
      if (node !== void 0) this.completeStep(host, step(node, this.readClock(host)));
    }
    /** Like `runStep`, for an input, which an agent takes in place of its node. */
    stepMachine(host, step) {
      const machine = this.deps.getMachine(host);
      if (machine !== void 0) this.completeStep(host, step(machine, this.readClock(host)));
    }
    /** Calls `onLoaded` once a new process has had the CPU time to load, unless it is stopped first. */
    load(host, onLoaded) {
      if (!host.paysAgentCosts) return onLoaded();
      const finish = () => onLoaded();
      const continueLoading = () => {
        if (host.onLoaded !== finish) return;
        const turnEnd = this.queueTurn(host);
        if (turnEnd === void 0) finish();
        else this.scheduler.schedule(turnEnd, continueLoading);
      };
      host.onLoaded = finish;
      host.cpu.chargeStart();
      continueLoading();
    }
    /** Passes a message to a host's machine. It is dropped if the process is not running. */
    deliver(host, from, bytes, via) {
      const machine = this.deps.getMachine(host);
      if (machine === void 0) return;
      if (!this.canReceive(host)) return host.addToBacklog({ kind: "message", from, bytes, via });
      if (host.paysAgentCosts) host.cpu.chargeReceipt(from, bytes, via, this.scheduler.now);
      this.currentSender = from;
      this.completeStep(host, machine.receive(from, bytes, via, this.readClock(host)));
      this.currentSender = void 0;
    }
    /** Passes an input to the host's current process at `time`, unless that has exited by then. */
    scheduleInput(host, time, input) {
      const { startCount } = host;
      this.scheduler.schedule(time, () => {
        if (host.isRunningSince(startCount)) this.handleInput(host, input);
      });
    }
    /** Stops a process from handling inputs and timers. */
    pauseUntil(host, time) {
      host.pausedUntil = Math.max(host.pausedUntil, time);
      this.scheduleResume(host, time);
    }
    /** Stops a process from sending and receiving, while its timer keeps firing. */
    blockSocketsUntil(host, time) {
      host.blockedUntil = Math.max(host.blockedUntil, time);
      this.scheduleResume(host, host.blockedUntil);
    }
    /** Recomputes when a host's timer fires, after its clock has jumped or changed its rate. */
    resetTimer(host) {
      host.armedAt = NEVER;
      this.updateTimer(host);
    }
    readClock(host) {
      return host.clock.at(this.scheduler.now);
    }
    isPaused(host) {
      return this.scheduler.now < host.pausedUntil;
    }
    canReceive(host) {
      return this.scheduler.now >= Math.max(host.pausedUntil, host.blockedUntil);
    }
    handleInput(host, input) {
      if (input.kind === "message") return this.deliver(host, input.from, input.bytes, input.via);
      if (this.isPaused(host)) return host.addToBacklog(input);
      this.stepMachine(
        host,
        (machine, now) => input.kind === "stored" ? machine.stored(input.ticket, input.ok, now) : machine.closed(input.peer, input.why, now)
      );
    }
    scheduleResume(host, time) {
      const { startCount } = host;
      this.scheduler.schedule(time, () => {
        if (host.isRunningSince(startCount)) this.resume(host);
      });
    }
    /**
     * Handles the inputs that arrived during a pause in the order of a real process: messages first,
     * then timers. Each step may pause the process again.
     */
    resume(host) {
      this.waitForCore(host);
      while (host.node !== void 0 && this.canReceive(host)) {
        const input = this.takeInputBeforeTimer(host);
        if (input === void 0) {
          host.inputsSinceTimer = 0;
          host.ticksSinceTimer = 0;
          this.fireTimer(host);
          if (!host.hasBacklog) return;
        } else this.handleInput(host, input);
      }
    }
    /** Returns undefined if it is the timer's turn. */
    takeInputBeforeTimer(host) {
      if (!host.paysAgentCosts)
        return host.inputsSinceTimer++ < MAX_INPUTS_BEFORE_TIMER ? host.takeFromBacklog() : void 0;
      if (host.inputsLeftInTick === 0) {
        if (!host.hasBacklog || host.ticksSinceTimer === MAX_TICKS_BEFORE_TIMER) return void 0;
        host.ticksSinceTimer++;
        host.inputsLeftInTick = host.backlogLength;
      }
      host.inputsLeftInTick--;
      return host.takeFromBacklog();
    }
    /** Pauses a process that has used up its turn. */
    waitForCore(host) {
      const turnEnd = this.queueTurn(host);
      if (turnEnd !== void 0) this.pauseUntil(host, turnEnd);
    }
    /** @returns when the process may continue; undefined if it need not wait for a core */
    queueTurn(host) {
      const { processor } = host;
      if (!host.paysAgentCosts) host.forgiveCpuDebt();
      if (processor === void 0) return void 0;
      const { cpu } = host;
      if (cpu.owed < TIME_SLICE_US) return void 0;
      if (host.node !== void 0 && this.isPaused(host)) return void 0;
      cpu.owed -= TIME_SLICE_US;
      return processor.work(this.scheduler.now, TIME_SLICE_US);
    }
    /** @returns when the step's messages leave, which is later if it takes more than a turn */
    chargeStep(host, effects) {
      const { processor } = host;
      const { now } = this.scheduler;
      if (processor === void 0 || !host.paysAgentCosts) return now;
      const { cpu } = host;
      const isReply = this.currentSender !== void 0;
      cpu.chargeStep(effects, isReply ? 0 : this.deps.countPlannedBytes(effects), now);
      return processor.estimateEnd(now, Math.floor(cpu.owed / TIME_SLICE_US));
    }
    pauseAfterStep(host) {
      const { processor } = host;
      const { now } = this.scheduler;
      if (host.timePerInput > 0) this.pauseUntil(host, now + host.timePerInput);
      if (processor?.stepTime === void 0) this.waitForCore(host);
      else this.pauseUntil(host, processor.work(now, processor.stepTime));
    }
    /** Performs the effects of a step, charges its processing time, and updates the timer. */
    completeStep(host, effects) {
      const { trace } = this.deps;
      const { now } = this.scheduler;
      this.steps++;
      trace.addNumber(now);
      trace.addNumber(host.index);
      const sentAt = Math.max(this.chargeStep(host, effects), host.blockedUntil);
      for (const effect of effects) this.performEffect(host, effect, sentAt);
      this.deps.onStep(host);
      this.pauseAfterStep(host);
      this.updateTimer(host);
    }
    performEffect(host, effect, sentAt) {
      const { trace, network } = this.deps;
      switch (effect.kind) {
        case "send":
          trace.addBytes(effect.bytes);
          return network.sendDatagram(host, effect.to, effect.bytes, sentAt);
        case "stream":
          trace.addBytes(effect.bytes);
          return network.sendFrame(host, effect.to, effect.bytes, sentAt, effect.hold);
        case "persist":
          trace.addText(effect.key);
          return this.startWrite(host, effect);
        case "event":
          trace.addText(effect.event.kind);
          return this.deps.onEvent(host, effect.event);
        default:
          return assertNever(effect);
      }
    }
    /** Schedules the completion of a disk write. The writes of a host complete in order. */
    startWrite(host, { ticket, key, bytes }) {
      if (host.diskMode === "hangs") return;
      const { startCount } = host;
      const doneAt = this.scheduler.now + this.drawWriteLatency(host);
      host.lastWriteDoneAt = Math.max(doneAt, host.lastWriteDoneAt);
      this.scheduler.schedule(host.lastWriteDoneAt, () => {
        if (!host.isRunningSince(startCount)) return;
        const ok = host.diskMode === "works";
        if (ok) host.write(key, bytes);
        this.handleInput(host, { kind: "stored", ticket, ok });
      });
    }
    drawWriteLatency({ maxExtraWriteLatency }) {
      if (maxExtraWriteLatency <= 0) return BASE_WRITE_LATENCY_US;
      return BASE_WRITE_LATENCY_US + toMicros(this.deps.diskRandom.between(0, maxExtraWriteLatency));
    }
    /** Makes the timer fire no later than the machine's next deadline. */
    updateTimer(host) {
      const machine = this.deps.getMachine(host);
      if (machine === void 0) return;
      host.dueAt = Math.max(this.scheduler.now, host.clock.when(machine.wakeAt));
      if (host.dueAt < host.armedAt) this.armTimer(host);
    }
    /** Tasks cannot be cancelled, so the task of a superseded timer runs and does nothing. */
    armTimer(host) {
      host.armedAt = host.dueAt;
      this.scheduler.schedule(host.armedAt, this.onTimer, host, host.startCount, void 0);
    }
    onTimer = (host, startCount) => {
      if (host.isRunningSince(startCount) && host.armedAt === this.scheduler.now) this.fireTimer(host);
    };
    fireTimer(host) {
      host.armedAt = NEVER;
      const machine = this.deps.getMachine(host);
      if (machine === void 0 || this.isPaused(host)) return;
      if (this.scheduler.now + 1 < host.dueAt) {
        if (host.dueAt !== NEVER) this.armTimer(host);
        return;
      }
      const now = this.readClock(host);
      if (machine.wakeAt <= now) this.completeStep(host, machine.wake(now));
      else this.updateTimer(host);
    }
  };

  // simulations/engine/heap.ts
  var ARITY_BITS = 2;
  var ARITY = 1 << ARITY_BITS;
  var INITIAL_CAPACITY = 64;
  var EventHeap = class {
    size = 0;
    pushCount = 0;
    /** The time of each event, by heap index. */
    times = new Float64Array(INITIAL_CAPACITY);
    /** The insertion order of each event, by heap index. */
    orders = new Float64Array(INITIAL_CAPACITY);
    /** The index into `events`, by heap index. The entries from `size` on are the free slots. */
    slots = Int32Array.from({ length: INITIAL_CAPACITY }, (_, slot) => slot);
    /** By slot; bounded by the scheduled events. */
    events = [];
    /** The time of the earliest event; Infinity if there is none. */
    get nextTime() {
      return this.size === 0 ? Infinity : this.times[0] ?? 0;
    }
    /** The earliest event, which can be replaced by one that takes over its place in the order. */
    get first() {
      return assertDefined(this.events[this.slots[0] ?? 0], "an event in the heap");
    }
    set first(event) {
      this.events[this.slots[0] ?? 0] = event;
    }
    push(time, event) {
      assert(Number.isInteger(time), "event times are integers");
      if (this.size === this.slots.length) this.grow();
      const slot = this.slots[this.size] ?? 0;
      this.events[slot] = event;
      this.siftUp(this.size++, time, this.pushCount++, slot);
    }
    /** Removes and returns the earliest event. */
    pop() {
      const slot = this.slots[0] ?? 0;
      const event = assertDefined(this.events[slot], "an event in the heap");
      this.events[slot] = void 0;
      const last = --this.size;
      this.siftDown(this.times[last] ?? 0, this.orders[last] ?? 0, this.slots[last] ?? 0);
      this.slots[last] = slot;
      return event;
    }
    /** Inserts an entry at index `from`, or above it if its ancestors are later. */
    siftUp(from, time, order, slot) {
      const { times } = this;
      let index = from;
      while (index > 0) {
        const parent = index - 1 >> ARITY_BITS;
        if ((times[parent] ?? 0) <= time) break;
        this.move(parent, index);
        index = parent;
      }
      this.set(index, time, order, slot);
    }
    /** Inserts an entry at the root, or below it if its descendants are earlier. */
    siftDown(time, order, slot) {
      const { times, orders, size } = this;
      let index = 0;
      for (; ; ) {
        const child = this.findEarliestChild(index);
        if (child >= size) break;
        const childTime = times[child] ?? 0;
        if (time < childTime || time === childTime && order < (orders[child] ?? 0)) break;
        this.move(child, index);
        index = child;
      }
      this.set(index, time, order, slot);
    }
    /** Returns an index of at least `size` if the entry has no child. */
    findEarliestChild(index) {
      const { times, orders } = this;
      let earliest = ARITY * index + 1;
      const end = Math.min(earliest + ARITY, this.size);
      for (let child = earliest + 1; child < end; child++) {
        const time = times[child] ?? 0;
        const earliestTime = times[earliest] ?? 0;
        const winsTie = time === earliestTime && (orders[child] ?? 0) < (orders[earliest] ?? 0);
        if (time < earliestTime || winsTie) earliest = child;
      }
      return earliest;
    }
    move(from, to) {
      this.set(to, this.times[from] ?? 0, this.orders[from] ?? 0, this.slots[from] ?? 0);
    }
    set(index, time, order, slot) {
      this.times[index] = time;
      this.orders[index] = order;
      this.slots[index] = slot;
    }
    grow() {
      const oldCapacity = this.slots.length;
      this.times = copyInto(this.times, new Float64Array(oldCapacity * 2));
      this.orders = copyInto(this.orders, new Float64Array(oldCapacity * 2));
      this.slots = copyInto(this.slots, new Int32Array(oldCapacity * 2));
      for (let slot = oldCapacity; slot < this.slots.length; slot++) this.slots[slot] = slot;
    }
  };
  function copyInto(from, into) {
    into.set(from);
    return into;
  }

  // simulations/engine/scheduler.ts
  var OPEN_CHAINS = 1024;
  var VirtualScheduler = class {
    nowMicros = 0;
    chains = new EventHeap();
    /** The last entry of some chains, by the low bits of their times. A displaced chain never grows again. */
    tails = Array.from({ length: OPEN_CHAINS });
    /** The time of each tail, or -1. Reading it from the entry would miss the processor's cache. */
    tailTimes = new Float64Array(OPEN_CHAINS).fill(-1);
    /** Entries are used again, because most would live long enough to burden the old generation. */
    free;
    get now() {
      return this.nowMicros;
    }
    schedule(time, run, a, b, c) {
      const entry = this.free ?? { run, a, b, c, next: void 0 };
      this.free = entry.next;
      entry.run = run;
      entry.a = a;
      entry.b = b;
      entry.c = c;
      entry.next = void 0;
      const index = time & OPEN_CHAINS - 1;
      const tail = this.tailTimes[index] === time ? this.tails[index] : void 0;
      if (tail === void 0) this.chains.push(time, entry);
      else tail.next = entry;
      this.tails[index] = entry;
      this.tailTimes[index] = time;
    }
    /** Whether a task is scheduled at or before `time`. */
    hasTaskBy(time) {
      return this.chains.nextTime <= time;
    }
    /** Runs the earliest task, at its time or, if a jump has passed that, now. */
    runNextTask() {
      const { chains, tails } = this;
      const time = chains.nextTime;
      const entry = chains.first;
      this.nowMicros = Math.max(this.nowMicros, time);
      if (entry.next === void 0) {
        chains.pop();
        const index = time & OPEN_CHAINS - 1;
        if (tails[index] === entry) tails[index] = void 0;
      } else chains.first = entry.next;
      const { a, b, c } = entry;
      entry.a = entry.b = entry.c = void 0;
      entry.next = this.free;
      this.free = entry;
      entry.run(a, b, c);
    }
    /** Advances to `time`, if that is still ahead. Earlier tasks that have not run will run late. */
    advanceTo(time) {
      this.nowMicros = Math.max(this.nowMicros, time);
    }
  };

  // simulations/engine/trace.ts
  var FNV_PRIME = 16777619;
  var HIGH_LANE_MULTIPLIER = 2246822507;
  var RunTrace = class {
    low = 2166136261;
    high = 2654435769;
    /** Adds an integer below 2^53. */
    addNumber(value) {
      const rest = Math.floor(value / 4294967296);
      this.low = Math.imul(this.low ^ value, FNV_PRIME);
      this.low = Math.imul(this.low ^ this.low >>> 15 ^ rest, FNV_PRIME);
      this.high = Math.imul(this.high ^ this.high >>> 13 ^ value, HIGH_LANE_MULTIPLIER) + rest;
    }
    /** Loops by index, because an iterator takes three times as long. */
    addBytes(bytes) {
      let { low, high } = this;
      const { length } = bytes;
      for (let i = 0; i < length; i++) {
        const byte = bytes[i] ?? 0;
        low = Math.imul(low ^ byte, FNV_PRIME);
        high = Math.imul(high + byte, HIGH_LANE_MULTIPLIER) ^ high >>> 11;
      }
      this.low = low;
      this.high = high;
      this.addNumber(length);
    }
    addText(text2) {
      for (let i = 0; i < text2.length; i++)
        this.low = Math.imul(this.low ^ text2.charCodeAt(i), FNV_PRIME);
      this.addNumber(text2.length);
    }
    /** The hash as 16 hexadecimal digits. */
    get hash() {
      const words = [scramble(this.low, this.high), scramble(this.high, this.low)];
      return words.map((word) => word.toString(16).padStart(8, "0")).join("");
    }
  };

  // simulations/engine/kernel.ts
  var DEFAULT_LOCATION = { dc: "dc1", rack: "rack1" };
  var POLL_INTERVAL_MS = 50;
  var Kernel = class {
    /** The hosts in order of creation; bounded by the scenario. */
    hosts = [];
    /** All emitted events, unless `onEvent` was replaced; bounded by the length of the run. */
    events = [];
    /** Called for every event that a machine emits. Replace it to avoid retaining the events. */
    onEvent = (entry) => void this.events.push(entry);
    /** Called after every step of a host's machine. */
    onStep = () => void 0;
    /** Called when a host's process has crashed or exited. */
    onStop = () => void 0;
    /**
     * Set by runs whose machines have async code. Resolves once all of that code is blocked, or
     * returns undefined if none is runnable.
     */
    drainPromises = () => void 0;
    network;
    random;
    options;
    /** Bounded by the scenario. */
    hostsByName = /* @__PURE__ */ new Map();
    scheduler = new VirtualScheduler();
    trace = new RunTrace();
    driver;
    /** The cores of the hosts that have none of their own; undefined if CPU time is unlimited. */
    processor;
    /** When the last of the messages sent so far arrives. */
    lastArrivalAt = 0;
    drawFirstHostId = (index) => this.drawHostId(`host ${index}`);
    constructor(options) {
      this.options = options;
      this.random = Random.from(options.seed);
      const defaultLink = { ...FAULT_FREE_LINK, ...options.link };
      const links = new Links(this.random.fork("network"), defaultLink, options.links);
      const createReceiver = (via) => (to, from, bytes) => {
        const host = this.network.owner(to);
        if (host !== void 0) this.driver.deliver(host, from, bytes, via);
      };
      const receiveDatagram = createReceiver("datagram");
      const receiveFrame = createReceiver("stream");
      this.network = new Network(links, {
        deliver: (time, via, toIndex, from, bytes, onFate) => {
          this.lastArrivalAt = Math.max(this.lastArrivalAt, time);
          const receive = via === "datagram" ? receiveDatagram : receiveFrame;
          if (onFate === void 0)
            return this.scheduler.schedule(time, receive, toIndex, from, bytes);
          this.scheduler.schedule(time, () => {
            const host = this.network.owner(toIndex);
            onFate(host === void 0 ? "lost" : host.node === void 0 ? "down" : "delivered");
            receive(toIndex, from, bytes);
          });
        },
        close: (time, host, peer, why) => this.driver.scheduleInput(host, time, { kind: "closed", peer, why })
      });
      this.driver = new ProcessDriver({
        scheduler: this.scheduler,
        network: this.network,
        trace: this.trace,
        diskRandom: this.random.fork("disks"),
        countPlannedBytes: options.countPlannedBytes ?? (() => 0),
        getMachine: (host) => options.getWrapper?.(host) ?? host.node,
        onEvent: (host, event) => this.handleEvent(host, event),
        onStep: (host) => this.onStep(host)
      });
    }
    /** The virtual time. Each host has its own clock, which may differ from it. */
    get now() {
      return this.scheduler.now / 1e3;
    }
    /** The total number of steps of all machines. */
    get steps() {
      return this.driver.steps;
    }
    /** The host whose message caused the current step; undefined for timers and commands. */
    get sender() {
      const { currentSender } = this.driver;
      return currentSender === void 0 ? void 0 : this.network.at(currentSender);
    }
    /** A hash of all steps so far, as 16 hexadecimal digits. */
    get traceHash() {
      return this.trace.hash;
    }
    /** The hosts whose processes are running. */
    get live() {
      return this.hosts.filter((host) => host.node !== void 0);
    }
    /** Adds a host without starting it. */
    add(name, location = {}) {
      const index = this.hosts.length;
      const hostId = this.drawFirstHostId;
      const fullLocation = { ...DEFAULT_LOCATION, ...location };
      const host = new VirtualHost(name, index, fullLocation, hostId, addressForIndex(index));
      host.processor = this.processor;
      this.hosts.push(host);
      this.hostsByName.set(name, host);
      this.network.attach(host);
      return host;
    }
    /** Returns the host with this name, which must exist. */
    host(name) {
      return assertDefined(this.hostsByName.get(name), `host ${name}`);
    }
    hasHost(name) {
      return this.hostsByName.has(name);
    }
    /** Returns what a host's monotonic clock shows now. */
    readClock(host) {
      return host.clock.at(this.scheduler.now);
    }
    /** Calls `start` once a new process has loaded, which takes time only if CPU time is limited. */
    load(host, start) {
      host.isPoweredOff = false;
      this.driver.load(host, start);
    }
    /** Creates a host's machine from its disk, and sends it the initial commands. */
    startProcess(host, commands) {
      host.resetForStart();
      const random = this.random.fork(`${addressForIndex(host.index)} life ${host.startCount}`);
      const node = this.options.createMachine(host, host.clock.at(this.scheduler.now), random);
      host.node = node;
      for (const command2 of commands) this.sendCommand(host, command2);
      return node;
    }
    /** Sends a command to a host's machine, and performs the effects. */
    sendCommand(host, command2) {
      this.driver.stepMachine(host, (machine, now) => machine.command(command2, now));
    }
    /** Runs one step of a host's machine now, even if the host is paused. */
    drive(host, step) {
      this.driver.runStep(host, step);
    }
    /** Takes note of a deadline that a host's machine has set outside of a step. */
    updateTimer(host) {
      this.driver.updateTimer(host);
    }
    /** Delivers arbitrary bytes to a host, such as a malformed message or a late duplicate. */
    inject(to, from, bytes, via = "datagram") {
      const host = this.network.at(to);
      if (host !== void 0) this.driver.deliver(host, from, bytes, via);
    }
    /** Kills a host's process immediately. The disk is retained. */
    crash(host) {
      if (host.node !== void 0) host.diedAt = this.now;
      host.stopProcess();
      this.onStop(host);
      this.network.closeConnections(host, this.scheduler.now);
    }
    /** Closes the connection between two hosts at both ends. */
    breakConnection(one, other) {
      this.network.breakConnection(one, other, this.scheduler.now);
    }
    /** Wipes a host's disk, and with it the identity, so that the host restarts as a new node. */
    loseDisk(host) {
      const hostId = this.drawHostId(`${addressForIndex(host.index)} after life ${host.startCount}`);
      host.changeDisk(hostId, /* @__PURE__ */ new Map());
    }
    /** Changes a host's address. Messages to the old address are lost from now on. */
    move(host, address) {
      this.network.detach(host);
      host.address = address;
      this.network.attach(host);
    }
    /** Pauses a host's process, as SIGSTOP does. */
    stall(host, duration) {
      this.driver.pauseUntil(host, this.timeAfter(duration));
    }
    /** Blocks a host's sockets in both directions, while its timers keep firing. */
    blockSockets(host, duration) {
      this.driver.blockSocketsUntil(host, this.timeAfter(duration));
    }
    /** Sets the processing time of each input; 0 restores full speed. */
    setInputTime(host, perInput) {
      host.timePerInput = toMicros(perInput);
    }
    /** Makes all hosts, also those added later, share `cores` cores at an agent's costs. */
    limitCpu(cores) {
      this.processor = new Processor(cores);
      for (const host of this.hosts) host.processor = this.processor;
    }
    /**
     * Moves hosts to `cores` cores of their own.
     *
     * @param stepTime the cost of every step; by default, work costs what it costs an agent
     * @param duration by default, they stay there
     */
    shareCores(hosts, cores, stepTime, duration) {
      const processor = new Processor(
        cores,
        stepTime === void 0 ? void 0 : toMicros(stepTime),
        duration === void 0 ? void 0 : this.timeAfter(duration)
      );
      for (const host of hosts) host.processor = processor;
      if (duration === void 0) return;
      this.after(duration, () => {
        for (const host of hosts) if (host.processor === processor) host.processor = this.processor;
      });
    }
    /**
     * Makes a host's clocks jump. A backward jump affects only the wall clock, which the machine
     * reads at its next start; the monotonic clock never goes back.
     */
    jumpClock(host, by) {
      if (by < 0) host.wallClockOffset += by;
      else host.detachClock().jump(this.scheduler.now, by);
      this.driver.resetTimer(host);
    }
    /** @param rate clock seconds per second of virtual time */
    setClockRate(host, rate) {
      host.detachClock().setRate(this.scheduler.now, rate);
      this.driver.resetTimer(host);
    }
    /** Calls `callback` after `delay` of virtual time. */
    after(delay, callback) {
      this.scheduler.schedule(this.timeAfter(Math.max(0, delay)), callback);
    }
    /**
     * Advances virtual time by `duration`.
     *
     * @param maxTasks stop early after this many scheduled tasks
     * @returns whether the whole duration has elapsed
     */
    run(duration, maxTasks = Infinity) {
      const { scheduler } = this;
      const end = this.timeAfter(duration);
      for (let taskCount = 0; scheduler.hasTaskBy(end); taskCount++) {
        if (taskCount >= maxTasks) return false;
        scheduler.runNextTask();
      }
      scheduler.advanceTo(end);
      return true;
    }
    /**
     * Advances virtual time until a condition holds.
     * @returns the elapsed time; undefined on timeout
     */
    until(condition, timeout, interval = POLL_INTERVAL_MS) {
      const start = this.now;
      while (!condition()) {
        if (this.now - start >= timeout) return void 0;
        this.run(interval);
      }
      return this.now - start;
    }
    /** Like `run`, for machines with async code: time advances only while that code is blocked. */
    async runAsync(duration) {
      const { scheduler } = this;
      const end = this.timeAfter(duration);
      await this.drainPromises();
      while (scheduler.hasTaskBy(end)) {
        scheduler.runNextTask();
        const pending = this.drainPromises();
        if (pending !== void 0) await pending;
      }
      scheduler.advanceTo(end);
    }
    /** Like `until`, for machines with async code. */
    async runAsyncUntil(condition, timeout, interval = POLL_INTERVAL_MS) {
      const start = this.now;
      while (!condition()) {
        if (this.now - start >= timeout) return void 0;
        await this.runAsync(interval);
      }
      return this.now - start;
    }
    /** Whether no message or disk write is in flight, or has been for this long. */
    isSilentFor(duration) {
      const since = this.timeAfter(-duration);
      return this.lastArrivalAt < since && this.hosts.every((host) => host.lastWriteDoneAt < since);
    }
    /** The hosts whose processes are running and not paused. */
    get awake() {
      return this.live.filter(({ pausedUntil }) => pausedUntil <= this.scheduler.now);
    }
    /**
     * Advances virtual time without running the tasks in between, which then run late.
     * @param adjust changes the deadlines of each machine that is awake, given its new time
     */
    jump(duration, adjust) {
      const { awake, scheduler } = this;
      scheduler.advanceTo(this.timeAfter(duration));
      for (const host of awake) {
        adjust?.(assertDefined(host.node, "a running node"), host.clock.at(scheduler.now));
        this.driver.resetTimer(host);
      }
    }
    timeAfter(duration) {
      return this.scheduler.now + toMicros(duration);
    }
    handleEvent(host, event) {
      this.onEvent({ at: this.now, by: host.name, event });
      if (host.agent !== void 0 || !host.exitsOnStop) return;
      if (this.options.isExitEvent?.(event) === true) this.crash(host);
    }
    drawHostId(label) {
      const random = this.random.fork(label);
      return hostIdFromWords(random.bits(), random.bits(), random.bits(), random.bits());
    }
  };

  // src/base/utf8.ts
  function utf8Length(text2) {
    let size = 0;
    for (let i = 0; i < text2.length; i++) {
      const unit = text2.charCodeAt(i);
      if (unit < 128) size += 1;
      else if (unit < 2048) size += 2;
      else if (isSurrogatePair(text2, i)) {
        size += 4;
        i++;
      } else size += 3;
    }
    return size;
  }
  function writeUtf8(text2, into, offset) {
    const { length } = text2;
    let i = 0;
    for (; i < length; i++) {
      const unit = text2.charCodeAt(i);
      if (unit >= 128) break;
      into[offset + i] = unit;
    }
    let end = offset + i;
    for (; i < length; i++) {
      const unit = text2.charCodeAt(i);
      if (unit < 128) into[end++] = unit;
      else if (!isSurrogate(unit)) end = writeCodePoint(unit, into, end);
      else if (isSurrogatePair(text2, i)) end = writeCodePoint(text2.codePointAt(i++) ?? 0, into, end);
      else end = writeCodePoint(65533, into, end);
    }
    return end;
  }
  function encodeUtf8(text2) {
    const bytes = new Uint8Array(utf8Length(text2));
    writeUtf8(text2, bytes, 0);
    return bytes;
  }
  function writeCodePoint(point, into, offset) {
    let end = offset;
    if (point < 2048) into[end++] = 192 | point >> 6;
    else if (point < 65536) {
      into[end++] = 224 | point >> 12;
      into[end++] = 128 | point >> 6 & 63;
    } else {
      into[end++] = 240 | point >> 18;
      into[end++] = 128 | point >> 12 & 63;
      into[end++] = 128 | point >> 6 & 63;
    }
    into[end++] = 128 | point & 63;
    return end;
  }
  function isSurrogate(unit) {
    return unit >= 55296 && unit < 57344;
  }
  function isSurrogatePair(text2, i) {
    const next = text2.charCodeAt(i + 1);
    const unit = text2.charCodeAt(i);
    return unit >= 55296 && unit < 56320 && next >= 56320 && next < 57344;
  }

  // src/base/wire/bytes.ts
  var MAX_VARINT = Number.MAX_SAFE_INTEGER;
  var TWO_POW_MINUS_32 = 1 / 4294967296;
  var SLAB_BYTES = 32768;
  var Writer = class {
    /** The current slab. Replaced when it is used up. */
    buffer;
    /**
     * The ArrayBuffer behind `buffer`. Cached because reading it from a typed array costs as much as
     * creating a view.
     */
    arrayBuffer;
    /** A view of the slab for writing multi-byte integers. */
    view;
    /** Slab offsets of the start of the current message and of the write position. */
    start = 0;
    end = 0;
    /** Slab offset that writes must not pass, or -1 after an overflow. */
    limit;
    /** The end of the space for the current message. Restores `limit` after an overflow. */
    messageLimit;
    capacity;
    /** Whether the message contains a value that a reader would reject. */
    rejected = false;
    /** Whether the rest of the slab may be too small for the next message. */
    needsNewSlab = false;
    /** @param capacity the maximum message size in bytes */
    constructor(capacity) {
      this.capacity = capacity;
      this.buffer = new Uint8Array(capacity);
      this.arrayBuffer = this.buffer.buffer;
      this.view = new DataView(this.arrayBuffer);
      this.limit = capacity;
      this.messageLimit = capacity;
    }
    /** Whether a value did not fit or was rejected. */
    get full() {
      return this.limit < 0;
    }
    /** Bytes written so far. */
    get length() {
      return this.end - this.start;
    }
    /** Begins the next message, of at most `limit` bytes. */
    reset(limit = this.capacity) {
      assert(limit <= this.capacity, "the message limit is within the writer's capacity");
      if (this.needsNewSlab) this.allocateSlab();
      this.end = this.start;
      this.messageLimit = this.start + limit;
      this.limit = this.messageLimit;
      this.rejected = false;
      return this;
    }
    /** Truncates the message to an earlier length and clears `full`. */
    rewind(offset) {
      this.end = this.start + offset;
      this.limit = this.messageLimit;
      this.rejected = false;
    }
    u8(value) {
      if (this.ensureSpace(1)) this.buffer[this.end++] = value;
    }
    u16(value) {
      if (!this.ensureSpace(2)) return;
      this.view.setUint16(this.end, value);
      this.end += 2;
    }
    u32(value) {
      if (!this.ensureSpace(4)) return;
      this.view.setUint32(this.end, value);
      this.end += 4;
    }
    /** Writes an unsigned 48-bit integer. */
    u48(value) {
      if (!this.ensureSpace(6)) return;
      const { view, end } = this;
      view.setUint16(end, value * TWO_POW_MINUS_32 | 0);
      view.setUint32(end + 2, value >>> 0);
      this.end = end + 6;
    }
    /**
     * Writes a byte and a 48-bit integer with one bounds check. Every gossiped member update starts
     * with this pair.
     */
    u8u48(first, value) {
      if (!this.ensureSpace(7)) return;
      const { view, end } = this;
      view.setUint8(end, first);
      view.setUint16(end + 1, value * TWO_POW_MINUS_32 | 0);
      view.setUint32(end + 3, value >>> 0);
      this.end = end + 7;
    }
    /** Writes an integer from 0 to 2^53-1 as LEB128: seven bits per byte, least significant first. */
    varint(value) {
      if (value >= 0 && value < 128) this.u8(value);
      else if ((value | 0) === value && value > 0 && value < 16384)
        this.u16((value & 127) << 8 | 32768 | value >>> 7);
      else this.longVarint(value);
    }
    raw(bytes) {
      if (!this.ensureSpace(bytes.length)) return;
      this.buffer.set(bytes, this.end);
      this.end += bytes.length;
    }
    /**
     * Writes a length-prefixed byte string.
     * @param maxBytes the maximum length that the reader accepts
     */
    blob(bytes, maxBytes = Infinity) {
      if (bytes.length > maxBytes) return this.reject();
      this.varint(bytes.length);
      this.raw(bytes);
    }
    /**
     * Writes a length-prefixed UTF-8 string.
     * @param maxBytes the maximum encoded length that the reader accepts
     */
    text(value, maxBytes = Infinity) {
      const size = utf8Length(value);
      if (size > maxBytes) return this.reject();
      this.varint(size);
      if (!this.ensureSpace(size)) return;
      writeUtf8(value, this.buffer, this.end);
      this.end += size;
    }
    /** Marks the message as invalid because a reader would reject it. Also sets `full`. */
    reject() {
      if (this.needsNewSlab) this.reset();
      this.limit = -1;
      this.rejected = true;
    }
    /**
     * Returns a view of the message from the given offset to the write position. Valid until the next
     * write.
     */
    viewFrom(offset) {
      return this.buffer.subarray(this.start + offset, this.end);
    }
    /**
     * Overwrites a 24-bit integer, such as a length prefix that is known only after the payload is
     * written.
     */
    patch24(offset, value) {
      assert(offset + 3 <= this.length, "the patched bytes have already been written");
      const from = this.start + offset;
      this.buffer[from] = value >>> 16;
      this.buffer[from + 1] = value >>> 8;
      this.buffer[from + 2] = value;
    }
    /**
     * Finishes the message and returns its bytes.
     * @throws {Bug} if the message overflowed and was not rewound
     */
    take() {
      assert(!this.full, "a finished message has not overflowed");
      const fillsSlab = this.length > Math.max(SLAB_BYTES, this.capacity * 7 / 8);
      if (this.capacity > SLAB_BYTES / 8 && !fillsSlab) return this.buffer.slice(this.start, this.end);
      const message = new Uint8Array(this.arrayBuffer, this.start, this.length);
      this.start = this.end;
      this.limit = this.end;
      this.needsNewSlab = this.start + this.capacity > this.buffer.length;
      if (!this.needsNewSlab) this.reset();
      return message;
    }
    /**
     * Allocates a new slab. Deferred until the next write, so that a writer used for one message
     * never allocates one.
     */
    allocateSlab() {
      this.buffer = new Uint8Array(Math.max(SLAB_BYTES, this.capacity));
      this.arrayBuffer = this.buffer.buffer;
      this.view = new DataView(this.arrayBuffer);
      this.start = 0;
      this.needsNewSlab = false;
    }
    longVarint(value) {
      assert(
        value >= 0 && value <= MAX_VARINT && Number.isInteger(value),
        "a varint is a non-negative integer below 2^53"
      );
      let rest = value;
      while (rest >= 128) {
        this.u8(rest % 128 | 128);
        rest = Math.floor(rest / 128);
      }
      this.u8(rest);
    }
    ensureSpace(size) {
      if (this.end + size <= this.limit) return true;
      return this.handleOverflow(size);
    }
    handleOverflow(size) {
      if (this.needsNewSlab) return this.reset().ensureSpace(size);
      this.limit = -1;
      return false;
    }
  };

  // src/base/wire/codec.ts
  var SHARED_WRITER_BYTES = 8192;
  var sharedWriter = new Writer(SHARED_WRITER_BYTES);
  var varint = {
    write: (out, value) => out.varint(value),
    read: (reader) => reader.varint()
  };
  function text(maxBytes) {
    return {
      write: (out, value) => out.text(value, maxBytes),
      read: (reader) => reader.text(maxBytes)
    };
  }
  function mapCodec(codec, toWire, fromWire) {
    return {
      write: (out, value) => codec.write(out, toWire(value)),
      read: (reader) => fromWire(codec.read(reader))
    };
  }
  var roundedVarint = mapCodec(
    varint,
    (value) => value > 0 ? Math.min(Math.round(value), MAX_VARINT) : 0,
    (value) => value
  );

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
  function renderMessage(text2, style = {}) {
    if (typeof text2 === "string") return text2;
    return text2.parts.map((part) => renderPart(part, style)).join("");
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
  function parseQuantity(text2, unit) {
    const [, amount, written] = QUANTITY_PATTERN.exec(text2.trim()) ?? [];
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
  function convertDuration(text2, unit) {
    const isDuration = NAMED_UNITS.get(unit)?.dimension === "time" && Number.isNaN(Number(text2));
    return isDuration ? parseQuantity(text2, unit) : void 0;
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

  // simulations/protocols/built-in.ts
  function defineBuiltIn(declared) {
    const { name, description, roles, settings, conflicts = () => [], roundMs, start } = declared;
    const resolved = /* @__PURE__ */ new WeakMap();
    const resolveOnce = (given) => {
      const values = resolved.get(given) ?? resolveSettings(settings, given).values;
      resolved.set(given, values);
      return values;
    };
    return {
      name,
      description,
      roles,
      settings,
      ...roundMs && { roundMs: (given) => roundMs(resolveSettings(settings, given).values) },
      conflicts: (given) => conflicts(resolveSettings(settings, given).values),
      start: (node) => start(node, resolveOnce(node.settings))
    };
  }
  var shortText = text(1024);
  var MAX_MESSAGE_BYTES = 1 << 21;

  // simulations/protocols/epidemic.ts
  var EPIDEMIC_MODES = ["push", "pull", "push-pull"];
  var epidemicSettings = {
    fanout: {
      kind: "number",
      unit: "members",
      default: 1,
      min: 1,
      max: 16,
      why: "Number of random peers that a node contacts in each round."
    },
    period: {
      kind: "number",
      unit: "ms",
      default: 200,
      min: 10,
      max: 6e4,
      why: "Length of a round. The theory assumes that a round trip takes less."
    },
    rounds: {
      kind: "number",
      unit: "rounds",
      default: 0,
      min: 0,
      max: 1e3,
      why: "Rounds for which a node passes an update on; 0 means no limit."
    }
  };
  var NO_RUMORS = /* @__PURE__ */ new Map();
  var lastShared = NO_RUMORS;
  function addRumor(before, rumor, firstRound) {
    if (before.size > 0) return (before.size === 1 ? new Map(before) : before).set(rumor, firstRound);
    if (lastShared.get(rumor) !== firstRound) lastShared = /* @__PURE__ */ new Map([[rumor, firstRound]]);
    return lastShared;
  }
  var EpidemicNode = class {
    wakeAt;
    mode;
    name;
    random;
    /** The addresses of the initial members. All nodes share the list. */
    addresses;
    /** This node's position in that list; -1 if it joined later. */
    position;
    settings;
    /** Undefined without a graph. */
    neighbours;
    /** The first round in which this node passes each rumor on; bounded by the scenario's updates. */
    firstRounds = NO_RUMORS;
    constructor(mode, node, settings) {
      this.mode = mode;
      const { addresses, positions } = getAddressBook(node.initialMembers ?? []);
      this.name = node.name;
      this.random = node.random;
      this.addresses = addresses;
      this.neighbours = node.hasGraph === true ? node.neighbours : void 0;
      this.position = positions.get(node.name) ?? -1;
      this.settings = settings;
      this.wakeAt = Math.ceil(node.now / settings.period) * settings.period;
    }
    publish(_key, _value, now) {
      const round3 = Math.ceil(now / this.settings.period);
      this.learn(`${now} ${this.name}`, round3);
      return [];
    }
    // ANCHOR: epidemic
    /** Begins a round. All nodes do so at the same time. */
    wake(now) {
      const round3 = this.getRound(now);
      this.wakeAt = (round3 + 1) * this.settings.period;
      const kind = this.mode === "push" ? "push" : "pull";
      const rumors = this.mode === "pull" ? [] : this.listRumors(round3);
      if (kind === "push" && rumors.length === 0) return [];
      const bytes = encode(kind, rumors);
      const peers = this.pickRandomPeers();
      return peers.map((to) => ({ kind: "send", to, bytes }));
    }
    receive(from, bytes, now) {
      const round3 = this.getRound(now);
      const { kind, rumors: received } = decode(bytes);
      const fresh = received.filter((rumor) => !this.firstRounds.has(rumor));
      for (const rumor of fresh) this.learn(rumor, round3 + 1);
      const effects = fresh.map(reportReceipt);
      const reply = kind === "pull" ? this.listRumors(round3) : [];
      if (reply.length > 0) effects.push({ kind: "send", to: from, bytes: encode("push", reply) });
      return effects;
    }
    // ANCHOR_END: epidemic
    learn(rumor, firstRound) {
      this.firstRounds = addRumor(this.firstRounds, rumor, firstRound);
    }
    getRound(now) {
      return Math.floor(now / this.settings.period);
    }
    /** The rumors that this node passes on in a round. */
    listRumors(round3) {
      if (this.firstRounds.size === 0) return [];
      const limit = this.settings.rounds === 0 ? Infinity : this.settings.rounds;
      const rumors = [];
      for (const [rumor, first] of this.firstRounds)
        if (round3 >= first && round3 < first + limit) rumors.push(rumor);
      return rumors;
    }
    pickRandomPeers() {
      const { addresses, neighbours, random } = this;
      if (neighbours !== void 0)
        return random.sample(neighbours, this.settings.fanout).map(({ address }) => address);
      const peers = [];
      while (peers.length < Math.min(this.settings.fanout, addresses.length - 1)) {
        const peer = random.int(addresses.length);
        if (peer !== this.position && !peers.includes(peer)) peers.push(peer);
      }
      return peers.map((peer) => at(addresses, peer));
    }
  };
  var addressBooks = /* @__PURE__ */ new WeakMap();
  function getAddressBook(members) {
    const book = addressBooks.get(members) ?? {
      addresses: members.map(({ address }) => address),
      positions: new Map(members.map(({ name }, position) => [name, position]))
    };
    addressBooks.set(members, book);
    return book;
  }
  var lastMessages = {};
  var messages = /* @__PURE__ */ new WeakMap();
  function encode(kind, rumors) {
    const last = lastMessages[kind];
    if (last?.rumors.length === rumors.length && rumors.every((each, i) => each === last.rumors[i]))
      return last.bytes;
    const bytes = encodeUtf8([kind, ...rumors].join("\n"));
    messages.set(bytes, lastMessages[kind] = { kind, rumors, bytes });
    return bytes;
  }
  function decode(bytes) {
    return assertDefined(messages.get(bytes), "a sent message");
  }
  function reportReceipt(rumor) {
    const space = rumor.indexOf(" ");
    const published = Number(rumor.slice(0, space));
    return { kind: "event", event: { kind: "fact", member: rumor.slice(space + 1), published } };
  }
  var DESCRIPTIONS = {
    push: "synchronous gossip: nodes send their updates to a random peer",
    pull: "synchronous gossip: nodes ask a random peer for its updates",
    "push-pull": "synchronous gossip: nodes exchange updates with a random peer"
  };
  function createEpidemicProtocol(mode) {
    const protocol = defineBuiltIn({
      name: mode,
      description: DESCRIPTIONS[mode],
      roles: ["updates"],
      settings: epidemicSettings,
      roundMs: ({ period }) => period,
      start: (node, settings) => new EpidemicNode(mode, node, settings)
    });
    return { ...protocol, inherits: { gossipFanout: "fanout", gossipPeriod: "period" } };
  }

  // simulations/lessons/toys/rumor-cluster.ts
  var ROUND_MS = 1e3;
  function createRumorCluster(options) {
    const { mode, nodes, fanout, loss, rounds, seed } = options;
    const protocol = createEpidemicProtocol(mode);
    const settings = { fanout, rounds, period: ROUND_MS };
    const kernel = new Kernel({
      seed,
      link: { loss },
      createMachine: ({ name, address, dc, rack }, now, random) => {
        const node = { name, address, dc, rack, seeds: [], members: [], random, settings, now };
        return new CustomProtocolNode(
          name,
          new ReportedMembers(),
          nodes,
          () => protocol.start({ ...node, initialMembers: kernel.hosts })
        );
      }
    });
    for (let i = 1; i <= nodes; i++) kernel.add(`n${i}`);
    for (const host of kernel.hosts) {
      kernel.startProcess(host, []);
      kernel.drive(host, () => []);
    }
    return kernel;
  }
  function startRumor(kernel) {
    kernel.sendCommand(at(kernel.hosts, 0), {
      kind: "publish",
      key: "rumor",
      value: new Uint8Array()
    });
  }

  // simulations/scenarios/measures/propagation.ts
  var PropagationTracker = class {
    kind;
    about;
    since;
    /** The nodes that lacked the update when it was superseded; bounded by the nodes of the world. */
    superseded = [];
    /** Names of the nodes that have not received the update; bounded by the nodes of the world. */
    waiting;
    /** Bounded by the nodes of the world. */
    delays = [];
    /** The node of each delay; bounded by the nodes of the world. */
    receivers = [];
    /** The node that told each receiver; bounded by the nodes of the world. */
    senders = [];
    /**
     * The number of messages between the origin and each node that has the update; NaN if no chain of
     * messages leads there. Bounded by the nodes of the world.
     */
    hopsByNode = /* @__PURE__ */ new Map();
    maxHops = 0;
    /** Bounded by the nodes of the world. */
    excluded = [];
    /** Bounded by the starts of the nodes. */
    otherReceipts = [];
    running;
    key;
    constructor(kind, about, since, audience, key) {
      this.key = key;
      this.running = audience.length;
      this.kind = kind;
      this.about = about;
      this.since = since;
      this.waiting = new Set(audience);
      this.waiting.delete(about);
      this.hopsByNode.set(about, 0);
    }
    /**
     * Records that a node received the update. A metadata update must be new to the node's process.
     * @param sender the node whose message carried it, if any
     */
    recordReceipt(receiver, now, sender) {
      const isDue = this.waiting.delete(receiver);
      if (!isDue && this.kind !== "fact" && this.hopsByNode.has(receiver)) return;
      const senderHops = sender === void 0 ? void 0 : this.hopsByNode.get(sender);
      const isCarried = senderHops !== void 0 && (sender !== this.about || this.kind !== "fall");
      const carrier = isCarried ? sender ?? null : null;
      const delay = now - this.since;
      const hops = (senderHops ?? NaN) + 1;
      this.hopsByNode.set(receiver, hops);
      if (!isDue) return void this.otherReceipts.push({ receiver, delay, sender: carrier });
      this.delays.push(delay);
      this.receivers.push(receiver);
      this.senders.push(carrier);
      if (hops > this.maxHops) this.maxHops = hops;
    }
    /** The time of the update itself, if no node has received it. */
    get lastReceiptAt() {
      return this.since + (this.delays.at(-1) ?? 0);
    }
    /** Whether a node should receive the update, and has not yet. */
    awaits(name) {
      return this.waiting.has(name);
    }
    get awaited() {
      return this.waiting;
    }
    get isComplete() {
      return this.waiting.size === 0;
    }
    /** Excludes a node that has stopped, and so will never receive the update. */
    removeNode(name) {
      if (this.waiting.delete(name)) this.excluded.push(name);
    }
    /** Stops tracking, because a newer update has superseded this one. */
    supersede() {
      this.superseded = [...this.superseded, ...this.waiting];
      this.waiting.clear();
    }
    get result() {
      const { kind, about, since, delays, receivers, waiting, superseded, maxHops: hops } = this;
      return {
        kind,
        about,
        key: this.key,
        since,
        running: this.running,
        audience: delays.length + waiting.size,
        superseded: superseded.length,
        missed: [...superseded, ...waiting],
        delays,
        receivers,
        senders: this.senders,
        excluded: this.excluded,
        otherReceipts: this.otherReceipts,
        hops
      };
    }
  };

  // book/interactive/controls.ts
  function placesFor(figure) {
    const places = [...document.querySelectorAll(`.play[data-figure="${figure}"]`)];
    for (const place of places) place.replaceChildren();
    return places;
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
  function menu(label, choices, initial, onChange) {
    const element = document.createElement("label");
    const name = document.createElement("span");
    const select = createControl("select");
    name.textContent = label;
    select.append(...choices.map((choice) => new Option(choice, choice)));
    select.value = initial;
    select.addEventListener("change", onChange);
    element.append(name, select);
    return {
      element,
      get value() {
        return choices.find((choice) => choice === select.value) ?? initial;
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
      say(text2) {
        seen.textContent = text2;
        heard.textContent = text2;
      }
    };
  }

  // book/interactive/infection-figure.ts
  var NODES = 60;
  var MAX_ROUNDS = 60;
  function simulateRumor(options, dead) {
    const kernel = createRumorCluster(options);
    for (const host of kernel.hosts.slice(NODES - dead)) kernel.crash(host);
    const audience = kernel.live.map(({ name }) => name);
    const tracker = new PropagationTracker("fact", "n1", 0, audience);
    kernel.onEvent = ({ by, at: at2 }) => tracker.recordReceipt(by, at2, kernel.sender?.name);
    startRumor(kernel);
    kernel.run(ROUND_MS / 2);
    kernel.until(() => tracker.isComplete, MAX_ROUNDS * ROUND_MS, ROUND_MS);
    const { mode } = options;
    const rounds = `${tracker.isComplete ? "" : "not done after "}${Math.ceil(kernel.now / ROUND_MS)}`;
    const messages2 = kernel.hosts.reduce((sum, { packetsSent }) => sum + packetsSent, 0);
    const colour = `var(--series-${EPIDEMIC_MODES.indexOf(mode)})`;
    return {
      spread: layOutSpread(mode, colour, tracker.result),
      summary: `${mode}: ${rounds} rounds, ${messages2} messages.`
    };
  }
  function createFigure(into) {
    let seed = 1;
    const picture = document.createElement("div");
    const playButton = document.createElement("button");
    const time = createControl("input");
    time.type = "range";
    time.setAttribute("aria-label", "Time");
    const player = createSpreadPlayer({ picture, button: playButton, slider: time });
    const status = said();
    const modes = [
      menu("First protocol", EPIDEMIC_MODES, "push", simulate),
      menu("Second protocol", EPIDEMIC_MODES, "push-pull", simulate)
    ];
    const fanout = slider("Fan-out", { min: 1, max: 4, step: 1, from: 1 }, "", simulate);
    const loss = slider("Lost", { min: 0, max: 90, step: 10, from: 0 }, " %", simulate);
    const dead = slider("Dead", { min: 0, max: 40, step: 10, from: 0 }, " nodes", simulate);
    const start = button("Start a new infection", () => {
      seed++;
      simulate();
      player.play();
    });
    function simulate() {
      const options = { nodes: NODES, fanout: fanout.value, loss: loss.value / 100, rounds: 0, seed };
      const runs = modes.map(({ value: mode }) => simulateRumor({ ...options, mode }, dead.value));
      player.load(runs.map(({ spread }) => spread));
      status.say(runs.map(({ summary }) => summary).join(" "));
    }
    into.append(
      row(start, playButton, time),
      picture,
      status.element,
      row(...[...modes, fanout, loss, dead].map(({ element }) => element))
    );
    simulate();
  }
  for (const each of placesFor("infection")) createFigure(each);
})();
