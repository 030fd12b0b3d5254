/**
 * Faults of hosts, disks, clocks and links, as plain data. They are independent of the state
 * machine that a host runs. Kinds and fields are those of scenario files: `span` is a fault's
 * duration, and `share` a fraction from 0 to 1.
 */
import { assertNever } from '../../src/base/assert.ts'
import type { Address, Machine, Millis } from '../../src/base/machine.ts'
import type { NetworkFault } from './network-faults.ts'
import { toMicros } from './clock.ts'
import type { VirtualHost } from './host.ts'
import type { Kernel } from './kernel.ts'
import type { MachineEvent } from './process-driver.ts'
import type { LinkOverride } from './links.ts'

export type Disturbance =
  | { readonly kind: 'start' | 'crash' | 'readdress'; readonly nodes: readonly string[] }
  /**
   * The whole machine goes down, not only the process, so connections time out instead of being
   * refused.
   */
  | { readonly kind: 'outage'; readonly nodes: readonly string[] }
  /** `old`: with a backup of its disk; `found`: with the disk that it lost earlier. */
  | {
      readonly kind: 'restart'
      readonly nodes: readonly string[]
      readonly disk: 'kept' | 'lost' | 'old' | 'found'
    }
  | { readonly kind: 'stall'; readonly nodes: readonly string[]; readonly span: Millis }
  /**
   * Alternately pauses for `stop` and runs for `run`, as in Lifeguard's interval experiment.
   * Affects the whole process, or only its sockets while timers keep firing.
   */
  | {
      readonly kind: 'intermittent stall'
      readonly nodes: readonly string[]
      readonly stop: Millis
      readonly run: Millis
      readonly span: Millis
      readonly scope?: 'process' | 'sockets'
    }
  | {
      readonly kind: 'slow'
      readonly nodes: readonly string[]
      readonly perInput: Millis
      readonly span: Millis
    }
  /**
   * These hosts share `cores` cores, which may be a fraction. Work costs what it costs an agent, or
   * else `step` for every step. Permanent if `span` is absent.
   */
  | {
      readonly kind: 'cpu contention'
      readonly nodes: readonly string[]
      readonly cores: number
      readonly step?: Millis
      readonly span?: Millis
    }
  | { readonly kind: 'clock jump'; readonly nodes: readonly string[]; readonly jump: Millis }
  /** The clock advances by `rate` seconds per second. */
  | {
      readonly kind: 'drift'
      readonly nodes: readonly string[]
      readonly rate: number
      readonly span: Millis
    }
  | {
      readonly kind: 'disk'
      readonly nodes: readonly string[]
      readonly storing: 'works' | 'fails' | 'hangs'
      readonly span: Millis
    }
  /** Disk writes take up to `maxLatency`; a crash before then loses them. */
  | {
      readonly kind: 'slow disk'
      readonly nodes: readonly string[]
      readonly maxLatency: Millis
      readonly span: Millis
    }
  | LinkFault

type LinkFault =
  /** One-way: messages from `from` do not reach `to`. */
  | {
      readonly kind: 'cut'
      readonly from: readonly string[]
      readonly to: readonly string[]
      readonly span: Millis
    }
  /** A one-way link that alternates between cut for `on` and open for `off`. */
  | {
      readonly kind: 'flipflop'
      readonly from: readonly string[]
      readonly to: readonly string[]
      readonly on: Millis
      readonly off: Millis
      readonly span: Millis
    }
  /** All unlisted hosts form one further side. */
  | {
      readonly kind: 'partition'
      readonly sides: readonly (readonly string[])[]
      readonly span: Millis
    }
  | {
      readonly kind: 'lossy'
      readonly nodes: readonly string[]
      readonly way: 'in' | 'out' | 'both'
      readonly share: number
      readonly span: Millis
    }
  /** One-way: messages from `from` to `to` are delayed by `by`. */
  | {
      readonly kind: 'lag'
      readonly from: readonly string[]
      readonly to: readonly string[]
      readonly by: Millis
      readonly span: Millis
    }
  /**
   * One-way: connections from `from` to `to` are refused although the processes are running, as by
   * a firewall or a restarting proxy. May also break open connections and drop datagrams.
   */
  | {
      readonly kind: 'refuse'
      readonly from: readonly string[]
      readonly to: readonly string[]
      readonly breaks: boolean
      readonly datagrams: boolean
      readonly span: Millis
    }
  /** A fraction of the frames to these hosts is delivered again, up to `late` later. */
  | {
      readonly kind: 'duplicate'
      readonly nodes: readonly string[]
      readonly share: number
      readonly late: Millis
      readonly span: Millis
    }
  /** Overrides properties of the selected links. */
  | ({ readonly kind: 'link'; readonly span: Millis } & LinkOverride)

/**
 * Injects a fault now, and ends it after its span.
 * @param startNode starts a host, as its operator would
 */
export function injectDisturbance<M extends Machine<C, E>, C, E extends MachineEvent>(
  kernel: Kernel<M, C, E>,
  fault: Disturbance,
  startNode: (host: VirtualHost<M>) => void,
): void {
  const start = (host: VirtualHost<M>): void => kernel.load(host, () => startNode(host))
  const forEachHost = (names: readonly string[], apply: (host: VirtualHost<M>) => void): void =>
    names.map((name) => kernel.host(name)).forEach(apply)
  switch (fault.kind) {
    case 'start':
      return forEachHost(fault.nodes, (host) => (host.hasProcess ? undefined : start(host)))
    case 'crash':
      return forEachHost(fault.nodes, (host) => kernel.crash(host))
    case 'outage':
      forEachHost(fault.nodes, (host) => (host.isPoweredOff = true))
      return forEachHost(fault.nodes, (host) => kernel.crash(host))
    case 'restart':
      return forEachHost(fault.nodes, (host) => {
        kernel.crash(host)
        if (fault.disk === 'lost') kernel.loseDisk(host)
        if (fault.disk === 'old') host.restoreBackup()
        if (fault.disk === 'found') host.reattachLostDisk()
        start(host)
      })
    case 'readdress':
      return forEachHost(fault.nodes, (host) => readdress(kernel, host, start))
    case 'stall':
      return forEachHost(fault.nodes, (host) => kernel.stall(host, fault.span))
    case 'intermittent stall':
      return forEachHost(fault.nodes, (host) => schedulePauses(kernel, host, fault))
    case 'clock jump':
      return forEachHost(fault.nodes, (host) => kernel.jumpClock(host, fault.jump))
    case 'slow':
      forEachHost(fault.nodes, (host) => kernel.setInputTime(host, fault.perInput))
      return kernel.after(fault.span, () =>
        forEachHost(fault.nodes, (host) => kernel.setInputTime(host, 0)),
      )
    case 'cpu contention': {
      const hosts = fault.nodes.map((name) => kernel.host(name))
      return kernel.shareCores(hosts, fault.cores, fault.step, fault.span)
    }
    case 'drift':
      forEachHost(fault.nodes, (host) => kernel.setClockRate(host, fault.rate))
      return kernel.after(fault.span, () =>
        forEachHost(fault.nodes, (host) => kernel.setClockRate(host, 1)),
      )
    case 'disk':
      forEachHost(fault.nodes, (host) => (host.diskMode = fault.storing))
      return kernel.after(fault.span, () =>
        forEachHost(fault.nodes, (host) => (host.diskMode = 'works')),
      )
    case 'slow disk':
      forEachHost(fault.nodes, (host) => (host.maxExtraWriteLatency += fault.maxLatency))
      return kernel.after(fault.span, () =>
        forEachHost(fault.nodes, (host) => (host.maxExtraWriteLatency -= fault.maxLatency)),
      )
    default:
      return injectLinkFault(kernel, fault)
  }
}

function injectLinkFault<M extends Machine<C, E>, C, E extends MachineEvent>(
  kernel: Kernel<M, C, E>,
  fault: LinkFault,
): void {
  if (fault.kind !== 'link') return addNetworkFault(kernel, fault)
  const { links } = kernel.network
  links.addOverride(fault)
  kernel.after(fault.span, () => {
    links.removeOverride(fault)
  })
}

/**
 * Gives a host another address. A process learns its address only when it starts, so a running one
 * restarts.
 */
function readdress<M extends Machine<C, E>, C, E extends MachineEvent>(
  kernel: Kernel<M, C, E>,
  host: VirtualHost<M>,
  start: (host: VirtualHost<M>) => void,
): void {
  const wasRunning = host.hasProcess
  kernel.crash(host)
  // After a swap, the next address may be in use. A host that finds all 16 taken keeps its own.
  let address = nextNetworkAddress(host.address)
  while ((kernel.network.at(address) ?? host) !== host) address = nextNetworkAddress(address)
  kernel.move(host, address)
  if (wasRunning) start(host)
}

function addNetworkFault<M extends Machine<C, E>, C, E extends MachineEvent>(
  kernel: Kernel<M, C, E>,
  fault: Exclude<LinkFault, { kind: 'link' }>,
): void {
  const { faults } = kernel.network
  const networkFault = toNetworkFault(fault, kernel.now, (name) => kernel.host(name).index)
  faults.add(networkFault)
  if (fault.kind === 'refuse' && fault.breaks)
    for (const from of fault.from)
      for (const to of fault.to) kernel.breakConnection(kernel.host(from), kernel.host(to))
  kernel.after(fault.span, () => {
    faults.remove(networkFault)
  })
}

function toNetworkFault(
  fault: Exclude<LinkFault, { kind: 'link' }>,
  now: Millis,
  indexOfHost: (name: string) => number,
): NetworkFault {
  switch (fault.kind) {
    case 'cut':
    case 'flipflop':
    case 'refuse':
    case 'lag': {
      const ends = {
        from: new Set(fault.from.map(indexOfHost)),
        to: new Set(fault.to.map(indexOfHost)),
      }
      if (fault.kind === 'cut') return { kind: 'cut', ...ends }
      if (fault.kind === 'refuse') return { kind: 'refuse', ...ends, datagrams: fault.datagrams }
      if (fault.kind === 'lag') return { kind: 'lag', ...ends, by: toMicros(fault.by) }
      const on = toMicros(fault.on)
      const off = toMicros(fault.off)
      return { kind: 'flipflop', ...ends, on, off, since: toMicros(now) }
    }
    case 'partition': {
      const sides = fault.sides.flatMap((side, number) =>
        side.map((name) => [indexOfHost(name), number] as const),
      )
      return { kind: 'partition', sides: new Map(sides) }
    }
    case 'duplicate':
      return {
        kind: 'duplicate',
        hosts: new Set(fault.nodes.map(indexOfHost)),
        share: fault.share,
        late: toMicros(fault.late),
      }
    case 'lossy':
      return {
        kind: 'lossy',
        hosts: new Set(fault.nodes.map(indexOfHost)),
        way: fault.way,
        share: fault.share,
      }
    default:
      return assertNever(fault)
  }
}

function schedulePauses<M extends Machine<C, E>, C, E extends MachineEvent>(
  kernel: Kernel<M, C, E>,
  host: VirtualHost<M>,
  { stop, run, span, scope }: Extract<Disturbance, { kind: 'intermittent stall' }>,
): void {
  for (let at = 0; at < span; at += Math.max(1, stop + run)) {
    const length = Math.min(stop, span - at)
    kernel.after(at, () => {
      if (scope === 'sockets') kernel.blockSockets(host, length)
      else kernel.stall(host, length)
    })
  }
}

/**
 * Returns the same address in the next network. The second octet reflects how often the host has
 * moved.
 */
function nextNetworkAddress(address: Address): Address {
  const [first = '', second = '0', ...rest] = address.split('.')
  return [first, (Number(second) + 16) % 256, ...rest].join('.')
}
