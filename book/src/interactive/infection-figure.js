"use strict";
(() => {
  // src/base/assert.ts
  var Bug = class extends Error {
    name = "Bug";
  };
  function assert(holds, belief) {
    if (!holds) throw new Bug(`assertion failed: ${belief}`);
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
  function known(value, what) {
    if (value === void 0 || value === null) throw new Bug(`missing: ${what}`);
    return value;
  }

  // src/base/machine.ts
  var NEVER = Number.POSITIVE_INFINITY;

  // simulations/clock.ts
  function microsOf(millis) {
    return Math.round(millis * 1e3);
  }
  var HostClock = class {
    /** When the rate last changed, or the clock jumped. */
    since = 0;
    /** What the clock showed then, in microseconds. */
    shown = 0;
    rate = 1;
    /** What the clock shows at a time of the world. */
    at(time) {
      return (this.shown + (time - this.since) * this.rate) / 1e3;
    }
    /** The first time of the world at which the clock shows `millis` or more. */
    when(millis) {
      if (millis === NEVER) return NEVER;
      let time = Math.ceil((millis * 1e3 - this.shown) / this.rate) + this.since;
      while (this.at(time) < millis) time++;
      return time;
    }
    jump(time, by) {
      assert(by >= 0, "a monotonic clock never goes back");
      this.restart(time);
      this.shown += microsOf(by);
    }
    /** Changes how fast the clock runs. @param rate its seconds in a second of the world */
    run(time, rate) {
      assert(rate > 0, "a clock that runs");
      this.restart(time);
      this.rate = rate;
    }
    restart(time) {
      this.shown += (time - this.since) * this.rate;
      this.since = time;
    }
  };

  // src/base/math.ts
  var LN2 = 0.6931471805599453;
  function ln(x) {
    assert(x > 0 && Number.isFinite(x), "ln(x) needs x > 0");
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
    assert(x >= -700 && x <= 700, "exp(x) needs -700..700");
    const power = Math.round(x / LN2);
    const rest = x - power * LN2;
    let sum = 1;
    for (let n = 16; n >= 1; n--) sum = 1 + rest * sum / n;
    const step = power < 0 ? 0.5 : 2;
    for (let i = Math.abs(power); i > 0; i--) sum *= step;
    return sum;
  }

  // simulations/delay.ts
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

  // simulations/links.ts
  var CALM = {
    delay: { kind: "uniform", from: 0.2, to: 0.8 },
    loss: 0,
    repeated: 0,
    late: 0,
    lateMax: 100,
    capacity: null
  };
  var STREAM_PATIENCE = 3e3;
  var RETRANSMIT = 200;
  var QUEUE_MAX = 5e5;
  var STREAMS_KEPT = 4096;
  var Links = class {
    random;
    base;
    /** The overrides in force, of which later ones win; bounded by the scenario. */
    overrides = [];
    /** Those of single nodes, which hold for fewer links than the others; bounded by the scenario. */
    ofNodes = [];
    /** The resulting link between two datacenters; bounded by their pairs. */
    effective = /* @__PURE__ */ new Map();
    /** When the last frame from one host to another arrives; bounded, because past ones are forgotten. */
    streams = /* @__PURE__ */ new Map();
    streamsMax = STREAMS_KEPT;
    /** When the last bytes of a sender have left for a datacenter; bounded by senders and datacenters. */
    busy = /* @__PURE__ */ new Map();
    constructor(random, link, overrides = []) {
      this.random = random;
      this.base = link;
      this.overrides.push(...overrides);
      this.changed();
    }
    /** The link between any two datacenters that have none of their own. */
    get link() {
      return this.base;
    }
    set link(link) {
      this.base = link;
      this.changed();
    }
    /** Changes links until `lift` is called. */
    override(what) {
      this.overrides.push(what);
      this.changed();
    }
    lift(what) {
      const place2 = this.overrides.indexOf(what);
      if (place2 >= 0) this.overrides.splice(place2, 1);
      this.changed();
    }
    /** The link from one host to another. */
    from(from, to) {
      const link = this.between(from.dc, to.dc);
      if (this.ofNodes.length === 0) return link;
      const isMeant = (each) => (each.from?.has(from.name) ?? true) && (each.to?.has(to.name) ?? true) && (each.between === void 0 || joins(each.between, from.dc, to.dc));
      return merged(link, this.ofNodes.filter(isMeant));
    }
    /** The link between two datacenters, without what holds for some of their nodes. */
    between(from, to) {
      const found = this.effective.get(from)?.get(to);
      if (found !== void 0) return found;
      const meant = this.overrides.filter(
        (each) => !isOfNodes(each) && (each.between === void 0 || joins(each.between, from, to))
      );
      const link = merged(this.base, meant);
      if (!this.effective.has(from)) this.effective.set(from, /* @__PURE__ */ new Map());
      known(this.effective.get(from), "a row").set(to, link);
      return link;
    }
    /**
     * When a datagram arrives, NEVER when it is lost.
     *
     * @param loss the share that barriers lose beside the link, 0..1
     */
    datagram(link, loss, now) {
      if (this.happens(link.loss) || this.happens(loss)) return NEVER;
      const late = this.happens(link.late) ? this.lateness(link) : 0;
      return now + this.delay(link) + late;
    }
    /** When a datagram arrives a second time, NEVER when it does not. */
    again(link, now) {
      return this.happens(link.repeated) ? now + this.delay(link) + this.lateness(link) : NEVER;
    }
    /** How much later a frame comes again, NEVER when it does not. */
    echo({ share, late }) {
      return this.happens(share) ? Math.round(this.random.between(0, late)) : NEVER;
    }
    /** When bytes have left the sender over a link of limited capacity, NEVER when its buffer is full. */
    leaves(link, from, to, size, now) {
      if (link.capacity === null) return now;
      const pair = `${from.index} ${to.dc}`;
      const free = Math.max(now, this.busy.get(pair) ?? 0);
      if (free - now > QUEUE_MAX) return NEVER;
      const left = free + Math.ceil(size * 1e6 / link.capacity);
      this.busy.set(pair, left);
      return left;
    }
    /**
     * When a frame arrives, which is never before the last one; NEVER when the stream breaks.
     *
     * @param lag extra delay
     */
    frame(link, from, to, { loss, lag }, now) {
      let wait = this.delay(link) + this.delay(link) + this.delay(link);
      let again = RETRANSMIT;
      while (this.happens(link.loss) || this.happens(loss)) {
        wait += microsOf(again);
        again *= 2;
        if (wait > microsOf(STREAM_PATIENCE)) return NEVER;
      }
      const pair = from.index * 4294967296 + to.index;
      const arrival = Math.max(now + wait + lag, this.streams.get(pair) ?? 0);
      if (this.streams.size >= this.streamsMax) this.forget(now);
      this.streams.set(pair, arrival);
      return arrival;
    }
    delay(link) {
      return microsOf(drawDelay(link.delay, this.random));
    }
    lateness(link) {
      return microsOf(this.random.between(0, link.lateMax));
    }
    /** Draws a random number only where the result is open, so that faults that are off do not change a run. */
    happens(share) {
      return share > 0 && this.random.between(0, 1) < share;
    }
    changed() {
      this.effective.clear();
      this.ofNodes = this.overrides.filter(isOfNodes).map(({ from, to, ...others }) => ({
        ...others,
        from: from && new Set(from),
        to: to && new Set(to)
      }));
    }
    /** Forgets frames that have arrived: they no longer delay others. */
    forget(now) {
      for (const [pair, arrival] of this.streams) if (arrival <= now) this.streams.delete(pair);
      this.streamsMax = Math.max(STREAMS_KEPT, this.streams.size * 2);
    }
  };
  function isOfNodes({ from, to }) {
    return from !== void 0 || to !== void 0;
  }
  function merged(link, changes) {
    return changes.reduce((sum, { link: part }) => ({ ...sum, ...part }), link);
  }
  function joins(between, from, to) {
    const [one, other] = between;
    return one === from && other === to || one === to && other === from;
  }

  // src/base/utf8.ts
  function utf8Length(text) {
    let size = 0;
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i);
      if (unit < 128) size += 1;
      else if (unit < 2048) size += 2;
      else if (isPair(text, i)) {
        size += 4;
        i++;
      } else size += 3;
    }
    return size;
  }
  function writeUtf8(text, into, offset) {
    let end = offset;
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i);
      if (unit < 128) {
        into[end++] = unit;
        continue;
      }
      const pair = isPair(text, i);
      const point = pair ? text.codePointAt(i++) ?? 0 : isSurrogate(unit) ? 65533 : unit;
      end = writePoint(point, into, end);
    }
  }
  function encodeUtf8(text) {
    const bytes = new Uint8Array(utf8Length(text));
    writeUtf8(text, bytes, 0);
    return bytes;
  }
  var RUN = 1024;
  function readUtf8(bytes, from = 0, to = bytes.length) {
    let text = "";
    for (let i = from, tried = from; i < to; ) {
      if (i >= tried && to - i >= RUN) {
        tried = i + RUN;
        const run = bytes.subarray(i, tried);
        if (run.every((byte) => byte < 128)) {
          text += String(Reflect.apply(String.fromCharCode, void 0, run));
          i += RUN;
          continue;
        }
      }
      const lead = bytes[i] ?? 0;
      const size = lead < 128 ? 1 : lead >= 194 && lead < 224 ? 2 : lead >= 224 && lead < 240 ? 3 : 4;
      if (size === 4 && !(lead >= 240 && lead < 245)) return void 0;
      const point = size === 1 ? lead : readPoint(bytes, i, size, to);
      if (point === void 0) return void 0;
      text += String.fromCodePoint(point);
      i += size;
    }
    return text;
  }
  var SMALLEST = [0, 0, 128, 2048, 65536];
  function readPoint(bytes, from, size, to) {
    if (from + size > to) return void 0;
    let point = (bytes[from] ?? 0) & 127 >> size;
    for (let i = 1; i < size; i++) {
      const byte = bytes[from + i] ?? 0;
      if ((byte & 192) !== 128) return void 0;
      point = point * 64 + (byte & 63);
    }
    const overlong = point < (SMALLEST[size] ?? 0);
    return overlong || point > 1114111 || isSurrogate(point) ? void 0 : point;
  }
  function writePoint(point, into, offset) {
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
  function isPair(text, i) {
    const next = text.charCodeAt(i + 1);
    const unit = text.charCodeAt(i);
    return unit >= 55296 && unit < 56320 && next >= 56320 && next < 57344;
  }

  // src/base/random.ts
  var WARM_UP = 12;
  var Random = class _Random {
    seed;
    a;
    b;
    c;
    counter = 1;
    constructor(seed, a, b, c) {
      this.seed = seed;
      this.a = a;
      this.b = b;
      this.c = c;
      for (let i = 0; i < WARM_UP; i++) this.bits();
    }
    /** @param seed any integer; only its low 53 bits count */
    static from(seed) {
      const low2 = seed >>> 0;
      const high2 = Math.floor(seed / 4294967296) >>> 0;
      return new _Random(scramble(low2, high2), low2, high2, 2654435769);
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

  // src/gossip/identity.ts
  var readLast = Array.from({ length: 256 });
  function hostIdFromWords(a, b, c, d) {
    const place2 = (a ^ d) & 255;
    const held = readLast[place2];
    if (held !== void 0) {
      const { words } = held;
      if (words[0] === a && words[1] === b && words[2] === c && words[3] === d) return held.hostId;
    }
    const hostId = `${high(a)}${low(a)}-${high(b)}-${low(b)}-${high(c)}-${low(c)}${high(d)}${low(d)}`;
    readLast[place2] = { words: [a, b, c, d], hostId };
    return hostId;
  }
  var BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
  function high(word) {
    return at(BYTES, word >>> 24) + at(BYTES, word >>> 16 & 255);
  }
  function low(word) {
    return at(BYTES, word >>> 8 & 255) + at(BYTES, word & 255);
  }

  // simulations/heap.ts
  var SHIFT = 2;
  var WAYS = 1 << SHIFT;
  var Heap = class {
    size = 0;
    /** The event that was taken last: its time, its kind, two numbers and a reference. */
    time = 0;
    kind = 0;
    a = 0;
    b = 0;
    what;
    pushed = 0;
    /** By place in the tree; like all arrays below bounded by the events that are planned. */
    times = new Float64Array(64);
    orders = new Float64Array(64);
    /**
     * The slot of each event, which has all else of it: only the slot moves within the tree. The places from `size` on
     * have the free slots.
     */
    slots = new Int32Array(64);
    /** By slot, like the arrays below. */
    kinds = new Uint8Array(64);
    firsts = new Float64Array(64);
    seconds = new Float64Array(64);
    /** By slot; bounded likewise. */
    whats = [];
    constructor() {
      for (let slot = 0; slot < this.slots.length; slot++) this.slots[slot] = slot;
    }
    /** The time of the next event, Infinity when there is none. */
    get next() {
      return this.size === 0 ? Infinity : this.times[0] ?? 0;
    }
    push(time, kind, a, b, what) {
      assert(Number.isInteger(time), "a time is whole");
      if (this.size === this.slots.length) this.grow();
      const slot = this.slots[this.size] ?? 0;
      this.kinds[slot] = kind;
      this.firsts[slot] = a;
      this.seconds[slot] = b;
      this.whats[slot] = what;
      this.rise(this.size++, time, this.pushed++, slot);
    }
    /** Removes the next event, and puts it into the fields above. */
    take() {
      assert(this.size > 0, "something is left to take");
      const slot = this.slots[0] ?? 0;
      this.time = this.times[0] ?? 0;
      this.kind = this.kinds[slot] ?? 0;
      this.a = this.firsts[slot] ?? 0;
      this.b = this.seconds[slot] ?? 0;
      this.what = this.whats[slot];
      this.whats[slot] = void 0;
      const last = --this.size;
      this.sink(this.times[last] ?? 0, this.orders[last] ?? 0, this.slots[last] ?? 0);
      this.slots[last] = slot;
    }
    rise(from, time, order, slot) {
      const { times, orders, slots } = this;
      let place2 = from;
      while (place2 > 0) {
        const parent = place2 - 1 >> SHIFT;
        if ((times[parent] ?? 0) <= time) break;
        times[place2] = times[parent] ?? 0;
        orders[place2] = orders[parent] ?? 0;
        slots[place2] = slots[parent] ?? 0;
        place2 = parent;
      }
      times[place2] = time;
      orders[place2] = order;
      slots[place2] = slot;
    }
    sink(time, order, slot) {
      const { times, orders, slots, size } = this;
      let place2 = 0;
      for (; ; ) {
        const child = this.earliestChild(place2);
        if (child >= size) break;
        const at2 = times[child] ?? 0;
        if (time < at2 || time === at2 && order < (orders[child] ?? 0)) break;
        times[place2] = at2;
        orders[place2] = orders[child] ?? 0;
        slots[place2] = slots[child] ?? 0;
        place2 = child;
      }
      times[place2] = time;
      orders[place2] = order;
      slots[place2] = slot;
    }
    earliestChild(place2) {
      const { times, orders } = this;
      let best = WAYS * place2 + 1;
      const end = Math.min(best + WAYS, this.size);
      for (let child = best + 1; child < end; child++) {
        const [time, least] = [times[child] ?? 0, times[best] ?? 0];
        const sooner = time === least && (orders[child] ?? 0) < (orders[best] ?? 0);
        if (time < least || sooner) best = child;
      }
      return best;
    }
    grow() {
      const former = this.slots.length;
      this.times = copied(this.times, new Float64Array(former * 2));
      this.orders = copied(this.orders, new Float64Array(former * 2));
      this.firsts = copied(this.firsts, new Float64Array(former * 2));
      this.seconds = copied(this.seconds, new Float64Array(former * 2));
      this.slots = copied(this.slots, new Int32Array(former * 2));
      this.kinds = copied(this.kinds, new Uint8Array(former * 2));
      for (let slot = former; slot < this.slots.length; slot++) this.slots[slot] = slot;
    }
  };
  function copied(from, into) {
    into.set(from);
    return into;
  }

  // simulations/host.ts
  var BACKLOG_MAX = 200;
  var VirtualHost = class {
    name;
    /** Its place among the hosts of the world. */
    index;
    dc;
    /** As its settings say, which may change with a restart. */
    rack;
    clock = new HostClock();
    hostId;
    /** Where its packets come from. */
    address;
    /** The number of this address in the network. */
    addressNumber = -1;
    /** The address that it advertises, where that is another one. */
    advertised;
    /** The name of its cluster, where that is not the world's. */
    cluster;
    /** The dead member whose place it takes in the ring; '' for a place of its own. */
    replaces = "";
    /** Whether it has ever started with an old copy of its disk, and so may have forgotten members. */
    recalled = false;
    /** How far its wall clock is wrong. */
    clockOff = 0;
    /** Whether its disk takes writes, refuses them, or never answers. */
    storing = "works";
    /** The longest time that a write takes beyond the usual one. */
    writes = 0;
    /** When the last write will be done. Later writes are done after it. */
    writtenAt = 0;
    /** Whether the process ends when its node says that it may or must stop, as an agent does. */
    quits = true;
    /** What was stored; bounded by the keys of a node. */
    disk = /* @__PURE__ */ new Map();
    /** An older copy of the disk, made at each start but the first, like a backup; bounded like the disk. */
    formerDisk = /* @__PURE__ */ new Map();
    /** The disk that was lost last, with the identity on it, for the case that it is found again. */
    lostDisk;
    /** The machine of its process; undefined while the process does not run. */
    node;
    /** Whether the whole machine is off, so that nothing refuses connections. */
    dark = false;
    /** When its process ended last. */
    diedAt = 0;
    /** How often it was started. Events that were planned in an earlier life are dropped. */
    life = 0;
    /** Until then the process takes no input, because it was stopped or is busy. */
    heldUntil = 0;
    /** Until then its sockets neither send nor receive, while its timers go on. */
    blockedUntil = 0;
    /** The time that each input takes; 0 for a host that is not slow. */
    perInput = 0;
    /** The cores that it shares with others; without them a step takes no time. */
    processor;
    /** The time of the next wake event that is planned. */
    armedAt = NEVER;
    /** When its machine wants to be woken, as of its last step. */
    dueAt = 0;
    /** Inputs taken from the backlog since the timer was looked at. */
    readInARow = 0;
    bytesSent = 0;
    packetsSent = 0;
    /** Inputs that came while the process was held; at most BACKLOG_MAX, further ones are dropped. */
    backlog = [];
    constructor(name, index, place2, hostId, address) {
      this.name = name;
      this.index = index;
      this.dc = place2.dc;
      this.rack = place2.rack;
      this.hostId = hostId;
      this.address = address;
    }
    /** Gives it another disk, with the identity on that disk. */
    changeDisk(hostId, disk) {
      this.lostDisk = { hostId: this.hostId, disk: this.disk };
      this.hostId = hostId;
      this.disk = disk;
      this.formerDisk = /* @__PURE__ */ new Map();
    }
    /** Gives it the disk that it lost last. */
    findDisk() {
      if (this.lostDisk !== void 0) this.changeDisk(this.lostDisk.hostId, this.lostDisk.disk);
    }
    /** Sets its disk back to the older copy. */
    recallDisk() {
      this.recalled = true;
      this.disk = new Map(this.formerDisk);
    }
    /** Puts an input into the backlog. */
    keep(input) {
      if (this.backlog.length < BACKLOG_MAX) this.backlog.push(input);
    }
    /** Takes the oldest input from the backlog. */
    takeKept() {
      return this.backlog.shift();
    }
    get keeps() {
      return this.backlog.length > 0;
    }
    /** Ends the process, which loses its backlog. */
    end() {
      this.node = void 0;
      this.backlog = [];
    }
    /** Begins a new life, with what is on the disk. */
    begin() {
      this.life++;
      this.dark = false;
      this.heldUntil = 0;
      this.blockedUntil = 0;
      this.writtenAt = 0;
      this.readInARow = 0;
      this.armedAt = NEVER;
      this.dueAt = 0;
      if (this.disk.size > 0) this.formerDisk = new Map(this.disk);
    }
    write(key, bytes) {
      if (bytes === null) this.disk.delete(key);
      else this.disk.set(key, bytes);
      if (this.formerDisk.size === 0) this.formerDisk = new Map(this.disk);
    }
  };

  // simulations/barriers.ts
  var Barriers = class {
    /** The barriers in force; bounded by the scenario. */
    standing = [];
    raise(barrier) {
      this.standing.push(barrier);
    }
    lift(barrier) {
      const place2 = this.standing.indexOf(barrier);
      if (place2 >= 0) this.standing.splice(place2, 1);
    }
    /** The share of messages from one host to another that is lost, 0..1. */
    loss(from, to, now) {
      let passes = 1;
      for (const barrier of this.standing) passes *= 1 - lossAt(barrier, from, to, now);
      return 1 - passes;
    }
    /** The extra delay from one host to another. */
    lag(from, to) {
      let lag = 0;
      for (const barrier of this.standing)
        if (barrier.kind === "lag" && barrier.from.has(from) && barrier.to.has(to)) lag += barrier.by;
      return lag;
    }
    /** Whether connections from one host to another are refused, or datagrams dropped. */
    refuses(from, to, what) {
      for (const barrier of this.standing)
        if (barrier.kind === "refuse" && barrier.from.has(from) && barrier.to.has(to)) {
          if (what === "streams" || barrier.datagrams) return true;
        }
      return false;
    }
    /** The barrier that repeats frames to a host, if there is one. */
    echo(to) {
      for (const barrier of this.standing)
        if (barrier.kind === "echo" && barrier.hosts.has(to)) return barrier;
      return void 0;
    }
  };
  function lossAt(barrier, from, to, now) {
    switch (barrier.kind) {
      case "cut":
        return barrier.from.has(from) && barrier.to.has(to) ? 1 : 0;
      case "flipflop": {
        const { on, off, since } = barrier;
        const closed2 = (now - since) % (on + off) < on;
        return closed2 && barrier.from.has(from) && barrier.to.has(to) ? 1 : 0;
      }
      case "partition":
        return barrier.sides.get(from) === barrier.sides.get(to) ? 0 : 1;
      case "lossy": {
        const out = barrier.way !== "in" && barrier.hosts.has(from);
        const into = barrier.way !== "out" && barrier.hosts.has(to);
        const { share } = barrier;
        return out && into ? 1 - (1 - share) * (1 - share) : out || into ? share : 0;
      }
      case "lag":
      case "refuse":
      case "echo":
        return 0;
      default:
        return assertNever(barrier);
    }
  }

  // simulations/held-lines.ts
  var HeldLines = class {
    /** The other ends of the streams of each host; bounded by the edges. */
    ends = /* @__PURE__ */ new Map();
    open(one, other) {
      this.of(one).add(other);
      this.of(other).add(one);
    }
    isOpen(one, other) {
      return this.ends.get(one)?.has(other) === true;
    }
    close(one, other) {
      this.ends.get(one)?.delete(other);
      this.ends.get(other)?.delete(one);
    }
    /** Closes all streams of a host. @returns the hosts at the other ends */
    closeAll(of) {
      const others = [...this.ends.get(of) ?? []];
      for (const other of others) this.close(of, other);
      return others;
    }
    of(host) {
      const others = this.ends.get(host) ?? /* @__PURE__ */ new Set();
      this.ends.set(host, others);
      return others;
    }
  };

  // simulations/network.ts
  var DATAGRAM_OVERHEAD = 42;
  var STREAM_OVERHEAD = 400;
  var STREAM_PACKETS = 5;
  var SEGMENT_OVERHEAD = 132;
  var SEGMENT_PACKETS = 2;
  var NOWHERE = -1;
  var Network = class {
    /** A filter that tests can set: whether messages get from one host to another. A stream needs both directions. */
    passes = () => true;
    /** Called for every message that is sent. */
    onSent;
    links;
    barriers = new Barriers();
    lines = new HeldLines();
    carriage;
    /** The number of each address that was ever used; bounded by the run. */
    numbers = /* @__PURE__ */ new Map();
    /** The addresses by number; bounded by the run. */
    addresses = [];
    /** The hosts that have these addresses now; bounded by the run. */
    owners = [];
    constructor(links, carriage) {
      this.links = links;
      this.carriage = carriage;
    }
    attach(host) {
      host.addressNumber = this.numberOf(host.address);
      this.owners[host.addressNumber] = host;
    }
    detach(host) {
      this.owners[this.numberOf(host.address)] = void 0;
    }
    at(address) {
      const number = this.numbers.get(address);
      return number === void 0 ? void 0 : this.owners[number];
    }
    owner(number) {
      return this.owners[number];
    }
    addressOf(number) {
      return at(this.addresses, number);
    }
    numberOf(address) {
      const found = this.numbers.get(address);
      if (found !== void 0) return found;
      const number = this.addresses.length;
      this.numbers.set(address, number);
      this.addresses.push(address);
      this.owners.push(void 0);
      return number;
    }
    datagram(from, to, bytes, now) {
      const size = bytes.length + DATAGRAM_OVERHEAD;
      from.bytesSent += size;
      from.packetsSent++;
      this.onSent?.({ at: now / 1e3, from, to, bytes, via: "datagram" });
      const there = this.numbers.get(to) ?? NOWHERE;
      const target = this.owners[there];
      if (target === void 0 || !this.passes(from, target)) return;
      if (this.barriers.refuses(from.index, target.index, "datagrams")) return;
      const loss = this.barriers.loss(from.index, target.index, now);
      if (loss === 1) return;
      const link = this.links.from(from, target);
      const left = this.links.leaves(link, from, target, size, now);
      const first = left === NEVER ? NEVER : this.links.datagram(link, loss, left);
      if (first === NEVER) return;
      const lag = this.barriers.lag(from.index, target.index);
      this.carriage.deliver(first + lag, "datagram", there, from.addressNumber, bytes);
      const second = this.links.again(link, left);
      if (second === NEVER) return;
      this.carriage.deliver(second + lag, "datagram", there, from.addressNumber, bytes);
    }
    frame(from, to, bytes, now, hold) {
      const target = this.at(to);
      const open = hold !== void 0 && target !== void 0 && this.lines.isOpen(from, target);
      const size = bytes.length + (open ? SEGMENT_OVERHEAD : STREAM_OVERHEAD);
      from.bytesSent += size;
      from.packetsSent += open ? SEGMENT_PACKETS : STREAM_PACKETS;
      this.onSent?.({ at: now / 1e3, from, to, bytes, via: "stream" });
      if (target === void 0 || !this.passes(from, target) || !this.passes(target, from)) {
        return this.close(from, to, "lost", now);
      }
      if (!open && this.barriers.refuses(from.index, target.index, "streams"))
        return this.close(from, to, "refused", now);
      const arrival = this.frameArrives(from, target, size, now);
      if (arrival === NEVER) return this.close(from, to, "lost", now);
      if (target.node === void 0) {
        return this.close(from, to, target.dark ? "lost" : "refused", now);
      }
      if (hold === "own") this.lines.open(from, target);
      const there = this.numberOf(to);
      this.carriage.deliver(arrival, "stream", there, from.addressNumber, bytes);
      const echo = this.barriers.echo(target.index);
      const late = echo === void 0 ? NEVER : this.links.echo(echo);
      if (late < NEVER)
        this.carriage.deliver(arrival + late, "stream", there, from.addressNumber, bytes);
    }
    /** Closes the streams of a process that has ended, as its system does. A machine that is off closes none. */
    hangUp(ended, now) {
      for (const other of this.lines.closeAll(ended)) if (!ended.dark) this.tell(other, ended, now);
    }
    /** Closes the stream between two hosts at both ends, as a proxy in between could do. */
    breakLine(one, other, now) {
      if (!this.lines.isOpen(one, other)) return;
      this.lines.close(one, other);
      this.tell(one, other, now);
      this.tell(other, one, now);
    }
    tell(host, of, now) {
      if (!this.passes(of, host) || !this.passes(host, of)) return;
      const arrival = this.frameArrives(of, host, SEGMENT_OVERHEAD, now);
      if (arrival < NEVER) this.carriage.close(arrival, host, of.address, "ended");
    }
    frameArrives(from, target, size, now) {
      const { barriers, links } = this;
      const there = barriers.loss(from.index, target.index, now);
      const back = barriers.loss(target.index, from.index, now);
      const loss = 1 - (1 - there) * (1 - back);
      if (loss === 1) return NEVER;
      const link = links.from(from, target);
      const left = links.leaves(link, from, target, size, now);
      if (left === NEVER) return NEVER;
      const lag = barriers.lag(from.index, target.index);
      return links.frame(link, from, target, { loss, lag }, left);
    }
    close(host, peer, why, now) {
      const { links } = this;
      const other = this.at(peer);
      if (other !== void 0) this.lines.close(host, other);
      const refused = () => links.delay(links.from(host, other ?? host));
      const wait = why === "lost" ? microsOf(STREAM_PATIENCE) : refused();
      this.carriage.close(now + wait, host, peer, why);
    }
  };

  // simulations/processor.ts
  var Processor = class {
    /** The time of one step. */
    step;
    /** When each core has no more steps to do; bounded by the cores. */
    free;
    constructor(cores, step) {
      this.step = step;
      this.free = Array.from({ length: cores }, () => 0);
    }
    /** @returns when a step that is asked for now is done */
    work(now) {
      const core = this.free.indexOf(Math.min(...this.free));
      const done = Math.max(now, at(this.free, core)) + this.step;
      this.free[core] = done;
      return done;
    }
  };

  // simulations/trace.ts
  var PRIME = 16777619;
  var OTHER = 2246822507;
  var RunTrace = class {
    low = 2166136261;
    high = 2654435769;
    /** Adds a whole number below 2^53. */
    number(value) {
      const rest = Math.floor(value / 4294967296);
      this.low = Math.imul(this.low ^ value, PRIME);
      this.low = Math.imul(this.low ^ this.low >>> 15 ^ rest, PRIME);
      this.high = Math.imul(this.high ^ this.high >>> 13 ^ value, OTHER) + rest;
    }
    /** Adds the bytes of a message. By index, because an iterator takes three times as long. */
    bytes(bytes) {
      let { low: low2, high: high2 } = this;
      const { length } = bytes;
      for (let i = 0; i < length; i++) {
        const byte = bytes[i] ?? 0;
        low2 = Math.imul(low2 ^ byte, PRIME);
        high2 = Math.imul(high2 + byte, OTHER) ^ high2 >>> 11;
      }
      this.low = low2;
      this.high = high2;
      this.number(length);
    }
    text(text) {
      for (let i = 0; i < text.length; i++) this.low = Math.imul(this.low ^ text.charCodeAt(i), PRIME);
      this.number(text.length);
    }
    /** The hash as 16 hexadecimal digits. */
    get hash() {
      const words = [scramble(this.low, this.high), scramble(this.high, this.low)];
      return words.map((word) => word.toString(16).padStart(8, "0")).join("");
    }
  };

  // simulations/kernel.ts
  var DISK_DELAY = 1e3;
  var READ_BEFORE_TIMER = 32;
  var WHAT = {
    /** A callback, without numbers. */
    act: 0,
    /** The numbers of the addresses that it goes to and comes from. The host that has the address then gets it. */
    datagram: 1,
    frame: 2,
    /** For this and all below: the host and its life. A later life does not get the event. */
    closed: 3,
    written: 4,
    wake: 5,
    resume: 6
  };
  var DEFAULT_PLACE = { dc: "dc1", rack: "rack1" };
  var Kernel = class {
    /** The hosts in order of creation; bounded by the scenario. */
    hosts = [];
    /** All events of machines, unless `onTold` was replaced; bounded by the length of the run. */
    told = [];
    onTold = (told) => void this.told.push(told);
    /** Called after every step of a host's machine. */
    onStep = () => void 0;
    /** For `flow`: resolves when no promise of a machine can go on by itself; undefined where none is open. */
    promises = () => void 0;
    network;
    /** How many steps all machines have made. */
    steps = 0;
    random;
    options;
    /** The hosts by name; bounded by the run. */
    byName = /* @__PURE__ */ new Map();
    heap = new Heap();
    trace = new RunTrace();
    micros = 0;
    fates;
    disks;
    constructor(options) {
      this.options = options;
      this.random = Random.from(options.seed);
      this.fates = this.random.fork("network");
      this.disks = this.random.fork("disks");
      const links = new Links(this.fates, { ...CALM, ...options.link }, options.links);
      this.network = new Network(links, {
        deliver: (at2, via, to, from, bytes) => {
          this.heap.push(at2, via === "stream" ? WHAT.frame : WHAT.datagram, to, from, bytes);
        },
        close: (at2, host, peer, why) => {
          this.heap.push(at2, WHAT.closed, host.index, host.life, { peer, why });
        }
      });
    }
    get now() {
      return this.micros / 1e3;
    }
    /** A hash of all events so far, as 16 hexadecimal digits. */
    get traceHash() {
      return this.trace.hash;
    }
    /** Adds a host, which is not started yet. */
    add(name, place2 = {}) {
      const index = this.hosts.length;
      const hostId = this.drawHostId(`host ${index}`);
      const where = { ...DEFAULT_PLACE, ...place2 };
      const host = new VirtualHost(name, index, where, hostId, addressNumber(index));
      this.hosts.push(host);
      this.byName.set(name, host);
      this.network.attach(host);
      return host;
    }
    host(name) {
      return known(this.byName.get(name), `host ${name}`);
    }
    /** Starts the process of a host: makes its machine from what is on the disk, and gives it its first commands. */
    begin(host, commands) {
      host.begin();
      const random = this.random.fork(`${host.address} life ${host.life}`);
      const node = this.options.birth(host, host.clock.at(this.micros), random);
      host.node = node;
      for (const command of commands) this.tell(host, command);
      return node;
    }
    /** Ends the process of a host at once. Its disk stays. */
    crash(host) {
      if (host.node !== void 0) host.diedAt = this.now;
      host.end();
      this.network.hangUp(host, this.micros);
    }
    breakLine(one, other) {
      this.network.breakLine(one, other, this.micros);
    }
    /** Takes the disk of a host away, and with it the identity: after its next start it is a new node. */
    loseDisk(host) {
      host.changeDisk(this.drawHostId(`${host.address} after life ${host.life}`), /* @__PURE__ */ new Map());
    }
    /** Gives a host another address. Messages to the old one are lost from now on. */
    move(host, address) {
      this.network.detach(host);
      host.address = address;
      this.network.attach(host);
    }
    /** Stops the process of a host for a while, as SIGSTOP does. */
    stall(host, span) {
      this.hold(host, this.micros + microsOf(span));
    }
    /** Stops the sockets of a host for a while, in both directions, while its timers go on. */
    block(host, span) {
      host.blockedUntil = Math.max(host.blockedUntil, this.micros + microsOf(span));
      this.heap.push(host.blockedUntil, WHAT.resume, host.index, host.life, void 0);
    }
    /** Makes each input of a host take a time; 0 makes it fast again. */
    slow(host, perInput) {
      host.perInput = microsOf(perInput);
    }
    /** Makes hosts share so many cores, of which each step of their machines takes one for a time. */
    crowd(hosts, cores, step) {
      const processor = new Processor(cores, microsOf(step));
      for (const host of hosts) host.processor = processor;
      return processor;
    }
    /**
     * Makes the clocks of a host jump. Backwards only the wall clock does, which the machine reads at its next start;
     * a monotonic clock never goes back.
     */
    jump(host, by) {
      if (by < 0) host.clockOff += by;
      else host.clock.jump(this.micros, by);
      this.rearm(host);
    }
    /** Makes the clock of a host run fast or slow. @param rate its seconds in a second of the world */
    drift(host, rate) {
      host.clock.run(this.micros, rate);
      this.rearm(host);
    }
    /** Calls `act` after a time of the world. */
    after(span, act) {
      this.heap.push(this.micros + Math.max(0, microsOf(span)), WHAT.act, 0, 0, act);
    }
    /** Gives a command to the machine of a host. */
    tell(host, command) {
      this.drive(host, (node, now) => node.command(command, now));
    }
    /** Makes a step of a host's machine now, even while the host is held. */
    drive(host, step) {
      const { node } = host;
      if (node !== void 0) this.perform(host, step(node, host.clock.at(this.micros)));
    }
    /** Delivers bytes that no host of this world has sent now, such as junk or a late copy. */
    inject(to, from, bytes, via = "datagram") {
      const host = this.network.at(to);
      if (host !== void 0) this.arrive(host, from, bytes, via);
    }
    /**
     * Lets time pass.
     *
     * @param most events after which it ends early
     * @returns whether all of the time has passed
     */
    run(span, most = Infinity) {
      const until = this.micros + microsOf(span);
      const { heap } = this;
      for (let happened = 0; heap.next <= until; happened++) {
        if (happened >= most) return false;
        heap.take();
        this.micros = heap.time;
        this.happen(heap.kind, heap.a, heap.b, heap.what);
      }
      this.micros = until;
      return true;
    }
    /** Lets time pass until a condition holds. @returns how long it took; undefined where it took longer than `limit` */
    until(holds, limit, step = 50) {
      const from = this.now;
      while (!holds()) {
        if (this.now - from >= limit) return void 0;
        this.run(step);
      }
      return this.now - from;
    }
    /** Like `run`, for machines that use promises: time goes on only when all of these wait for an event. */
    async flow(span) {
      const until = this.micros + microsOf(span);
      const { heap } = this;
      await this.promises();
      while (heap.next <= until) {
        heap.take();
        this.micros = heap.time;
        this.happen(heap.kind, heap.a, heap.b, heap.what);
        const going = this.promises();
        if (going !== void 0) await going;
      }
      this.micros = until;
    }
    /** Like `until`, for machines that use promises. */
    async flowUntil(holds, limit, step = 50) {
      const from = this.now;
      while (!holds()) {
        if (this.now - from >= limit) return void 0;
        await this.flow(step);
      }
      return this.now - from;
    }
    /** The hosts whose processes run. */
    get live() {
      return this.hosts.filter((host) => host.node !== void 0);
    }
    drawHostId(purpose) {
      const ids = this.random.fork(purpose);
      return hostIdFromWords(ids.bits(), ids.bits(), ids.bits(), ids.bits());
    }
    happen(kind, a, b, what) {
      if (what instanceof Uint8Array) {
        const host2 = this.network.owner(a);
        const via = kind === WHAT.frame ? "stream" : "datagram";
        if (host2 !== void 0) this.arrive(host2, this.network.addressOf(b), what, via);
        return;
      }
      if (typeof what === "function") return what();
      const host = at(this.hosts, a);
      if (host.life !== b || host.node === void 0) return;
      if (kind === WHAT.wake) return this.micros === host.armedAt ? this.wake(host) : void 0;
      if (kind === WHAT.resume) return this.resume(host);
      if (what !== void 0)
        this.take(host, "peer" in what ? closed(what) : this.written(host, what));
    }
    arrive(host, from, bytes, via) {
      const { node } = host;
      if (node === void 0) return;
      const held = Math.max(host.heldUntil, host.blockedUntil);
      if (this.micros < held) return host.keep({ kind: "arrive", from, bytes, via });
      this.perform(host, node.receive(from, bytes, via, host.clock.at(this.micros)));
    }
    take(host, input) {
      if (input.kind === "arrive") return this.arrive(host, input.from, input.bytes, input.via);
      if (this.micros < host.heldUntil) return host.keep(input);
      const { node } = host;
      const now = host.clock.at(this.micros);
      if (node === void 0) return;
      if (input.kind === "stored") this.perform(host, node.stored(input.ticket, input.ok, now));
      else this.perform(host, node.closed(input.peer, input.why, now));
    }
    written(host, { ticket, key, bytes }) {
      const ok = host.storing === "works";
      if (ok) host.write(key, bytes);
      return { kind: "stored", ticket, ok };
    }
    wake(host) {
      host.armedAt = NEVER;
      const { node } = host;
      if (node === void 0 || this.micros < host.heldUntil) return;
      if (this.micros + 1 < host.dueAt) return this.armAt(host, host.dueAt);
      const now = host.clock.at(this.micros);
      if (node.wakeAt <= now) this.perform(host, node.wake(now));
      else this.arm(host);
    }
    hold(host, until) {
      host.heldUntil = Math.max(host.heldUntil, until);
      this.heap.push(until, WHAT.resume, host.index, host.life, void 0);
    }
    /** Takes the inputs that came while a host was held, as a process does: messages first, then timers. */
    resume(host) {
      while (this.micros >= Math.max(host.heldUntil, host.blockedUntil)) {
        if (host.node === void 0) return;
        const kept = host.readInARow < READ_BEFORE_TIMER ? host.takeKept() : void 0;
        if (kept === void 0) {
          host.readInARow = 0;
          this.wake(host);
          if (!host.keeps) return;
        } else {
          host.readInARow++;
          this.take(host, kept);
        }
      }
    }
    /** Carries out the effects of a step. */
    perform(host, effects) {
      const { trace } = this;
      this.steps++;
      trace.number(this.micros);
      trace.number(host.index);
      for (const effect of effects) this.effect(host, effect);
      this.onStep(host);
      if (host.perInput > 0) this.hold(host, this.micros + host.perInput);
      if (host.processor !== void 0) this.hold(host, host.processor.work(this.micros));
      this.arm(host);
    }
    effect(host, effect) {
      const { trace } = this;
      const leaves = Math.max(this.micros, host.blockedUntil);
      switch (effect.kind) {
        case "send":
          trace.bytes(effect.bytes);
          return this.network.datagram(host, effect.to, effect.bytes, leaves);
        case "stream":
          trace.bytes(effect.bytes);
          return this.network.frame(host, effect.to, effect.bytes, leaves, effect.hold);
        case "persist":
          trace.text(effect.key);
          return this.store(host, effect);
        case "event":
          trace.text(effect.event.kind);
          this.onTold({ at: this.now, by: host.name, event: effect.event });
          if (host.quits && this.options.ends?.(effect.event) === true) this.crash(host);
          return;
        default:
          return assertNever(effect);
      }
    }
    rearm(host) {
      host.armedAt = NEVER;
      this.arm(host);
    }
    arm(host) {
      const { node } = host;
      if (node === void 0) return;
      host.dueAt = Math.max(this.micros, host.clock.when(node.wakeAt));
      this.armAt(host, host.dueAt);
    }
    armAt(host, when) {
      if (when >= host.armedAt) return;
      host.armedAt = when;
      this.heap.push(when, WHAT.wake, host.index, host.life, void 0);
    }
    store(host, write) {
      if (host.storing === "hangs") return;
      const more = host.writes > 0 ? microsOf(this.disks.between(0, host.writes)) : 0;
      host.writtenAt = Math.max(this.micros + DISK_DELAY + more, host.writtenAt);
      this.heap.push(host.writtenAt, WHAT.written, host.index, host.life, write);
    }
  };
  function closed({ peer, why }) {
    return { kind: "closed", peer, why };
  }
  function addressNumber(index) {
    return `10.${index >> 16}.${index >> 8 & 255}.${index & 255}:7946`;
  }

  // simulations/lessons/toys/toy.ts
  var Toy = class {
    /** Emptied at the end of every call, and so bounded. */
    outbox = [];
    // ANCHOR: toy
    /** When `due` is to be called. */
    wakeAt = NEVER;
    /** Sends a message, which may get lost. */
    send(to, ...words) {
      this.outbox.push({ kind: "send", to, bytes: encodeUtf8(words.join(" ")) });
    }
    /** Reports an event. The simulator records it with the time and the node. */
    say(event) {
      this.outbox.push({ kind: "event", event });
    }
    // ANCHOR_END: toy
    /** Called when the lesson asks this node for something. */
    asked(_words, _now) {
    }
    receive(from, bytes, _via, now) {
      this.hear(from, (readUtf8(bytes) ?? "").split(" "), now);
      return this.emptied();
    }
    wake(now) {
      if (now >= this.wakeAt) this.due(now);
      return this.emptied();
    }
    command(words, now) {
      this.asked(words, now);
      return this.emptied();
    }
    /** Toys have no disk and no streams. */
    stored() {
      return [];
    }
    closed() {
      return [];
    }
    emptied() {
      const all = this.outbox;
      this.outbox = [];
      return all;
    }
  };
  var START = ["start"];
  function toyCluster(count, world, make) {
    const kernel = new Kernel({
      ...world,
      birth: (host, now, random) => {
        const addresses = kernel.hosts.map(({ address }) => address);
        const peers = addresses.filter((address) => address !== host.address);
        return make({ self: host.address, peers, random, now });
      }
    });
    for (let i = 1; i <= count; i++) kernel.add(`n${i}`);
    for (const host of kernel.hosts) kernel.begin(host, [START]);
    return kernel;
  }

  // simulations/lessons/toys/gossiper.ts
  var Gossiper = class extends Toy {
    knows = false;
    settings;
    /** All other nodes; bounded by the cluster. */
    peers;
    random;
    told = 0;
    constructor(settings, { peers, random, now }) {
      super();
      this.settings = settings;
      this.peers = peers;
      this.random = random;
      this.wakeAt = now + random.between(0, settings.period);
    }
    asked([word]) {
      if (word === "learn") this.learn();
    }
    hear(from, [word]) {
      if (word === "rumor") this.learn();
      if (word === "any?" && this.knows) this.send(from, "rumor");
    }
    due(now) {
      this.wakeAt = now + this.settings.period;
      const { way, fanOut } = this.settings;
      const pushes = this.knows && way !== "pull" && this.isFresh();
      const pulls = !this.knows && way !== "push";
      if (!pushes && !pulls) return;
      if (pushes) this.told++;
      for (const peer of this.random.sample(this.peers, fanOut)) {
        this.send(peer, pushes ? "rumor" : "any?");
      }
    }
    isFresh() {
      return this.settings.rounds === 0 || this.told < this.settings.rounds;
    }
    learn() {
      if (this.knows) return;
      this.knows = true;
      this.say({ kind: "infected" });
    }
  };

  // book/interactive/controls.ts
  var SVG = "http://www.w3.org/2000/svg";
  function placesFor(figure) {
    const places = [...document.querySelectorAll(`.play[data-figure="${figure}"]`)];
    for (const place2 of places) place2.replaceChildren();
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
  function slider(label, range, unit, onChange) {
    const element = document.createElement("label");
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
      say(text, aloud = true) {
        seen.textContent = text;
        if (aloud) heard.textContent = text;
      }
    };
  }

  // book/interactive/infection-figure.ts
  var NODES = 60;
  var SIZE = 340;
  var RADIUS = 145;
  var STEP = 40;
  var PERIOD = 1e3;
  var SHOWN = 350;
  var LABEL = `${NODES} nodes in a circle; those that know the rumor are filled, the dead are crossed out`;
  var still = matchMedia("(prefers-reduced-motion: reduce)");
  function place(index) {
    const angle = index / NODES * 2 * Math.PI - Math.PI / 2;
    return { cx: SIZE / 2 + RADIUS * Math.cos(angle), cy: SIZE / 2 + RADIUS * Math.sin(angle) };
  }
  var Infection = class {
    picture = drawing(SIZE, SIZE, LABEL);
    words = said();
    lines = shape("g", {});
    /** One a node. */
    dots;
    fanOut;
    loss;
    way = document.createElement("select");
    seed = 1;
    kernel;
    startedAt;
    running;
    constructor(into) {
      this.fanOut = slider(
        "Tells",
        { min: 1, max: 4, step: 1, from: 1 },
        " a round",
        () => this.reset()
      );
      this.loss = slider("Lost", { min: 0, max: 90, step: 10, from: 0 }, " %", () => this.reset());
      for (const name2 of ["push", "pull", "both"]) this.way.append(new Option(name2, name2));
      this.way.value = "both";
      this.way.addEventListener("change", () => this.reset());
      this.dots = Array.from({ length: NODES }, (_, i) => shape("circle", { ...place(i), r: 6 }));
      this.picture.append(this.lines, ...this.dots);
      this.kernel = this.fresh();
      const ways = document.createElement("label");
      const name = document.createElement("span");
      name.textContent = "Way";
      ways.append(name, this.way);
      into.append(
        this.picture,
        this.words.element,
        row(
          button("Start an infection", () => this.start()),
          button("Kill a third", () => this.kill()),
          button("Begin anew", () => this.reset())
        ),
        row(this.fanOut.element, this.loss.element, ways)
      );
      this.reset();
    }
    settings() {
      const way = this.way.value === "push" || this.way.value === "pull" ? this.way.value : "both";
      return { period: PERIOD, fanOut: this.fanOut.value, way, rounds: 0 };
    }
    fresh() {
      const settings = this.settings();
      const link = { ...CALM, loss: this.loss.value / 100 };
      const kernel = toyCluster(
        NODES,
        { seed: this.seed++, link },
        (birth) => new Gossiper(settings, birth)
      );
      kernel.network.onSent = (sent) => this.sent(sent);
      return kernel;
    }
    reset() {
      this.stop();
      this.kernel = this.fresh();
      this.startedAt = void 0;
      this.paint();
      this.words.say("Nobody knows anything yet.");
    }
    start() {
      const ignorant = this.kernel.live.filter(({ node }) => node?.knows === false);
      const [first] = ignorant;
      if (first === void 0) return;
      this.startedAt ??= this.kernel.now;
      this.kernel.tell(first, ["learn"]);
      this.running ??= setInterval(() => this.step(), STEP);
      this.words.say("One node knows.");
    }
    kill() {
      this.kernel.live.forEach((host, i) => {
        if (i % 3 === 1) this.kernel.crash(host);
      });
      this.paint();
      this.words.say(
        `${this.kernel.live.length} of ${NODES} nodes are left; the others do not know who.`
      );
    }
    step() {
      this.kernel.run(STEP);
      this.paint();
      const { live } = this.kernel;
      const known2 = live.filter(({ node }) => node?.knows === true).length;
      const rounds = (this.kernel.now - (this.startedAt ?? 0)) / PERIOD;
      const messages = this.kernel.hosts.reduce((sum, { packetsSent }) => sum + packetsSent, 0);
      const done = known2 === live.length;
      const text = `${known2} of ${live.length} know after ${rounds.toFixed(1)} rounds; ${messages} messages.`;
      this.words.say(text, done);
      if (done || rounds > 60) this.stop();
    }
    stop() {
      clearInterval(this.running);
      this.running = void 0;
    }
    paint() {
      this.kernel.hosts.forEach(({ node }, i) => {
        const state = node === void 0 ? "dead" : node.knows ? "knows" : "ignorant";
        this.dots[i]?.setAttribute("class", `node ${state}`);
      });
    }
    /** A line for each message while it matters: red ones carry the rumor. */
    sent({ from, to, bytes }) {
      const target = this.kernel.network.at(to);
      if (still.matches || target === void 0 || this.running === void 0) return;
      const [start, end] = [place(from.index), place(target.index)];
      const rumor = bytes[0] === 114;
      const line = shape("line", {
        x1: start.cx,
        y1: start.cy,
        x2: end.cx,
        y2: end.cy,
        class: `message ${rumor ? "rumor" : "question"}`
      });
      this.lines.append(line);
      setTimeout(() => line.remove(), SHOWN);
    }
  };
  for (const each of placesFor("infection")) new Infection(each);
})();
