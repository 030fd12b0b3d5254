/** A randomized test of a whole node: a scenario, a property and a shrinker. */
import type { Random } from '../../../src/base/random.ts'
import type { History, Operation, Step } from '../given/scenario.ts'

// ANCHOR: scenario
/** Clients work and faults begin within this time. */
const BUSY_MS = 30_000

export function drawScenario(names: readonly string[], random: Random): Step[] {
  const layers = [
    drawClients,
    drawCrashes,
    drawPartitions,
    drawRingChanges,
    drawPowerCut,
    drawPause,
  ]
  return layers.flatMap((draw) => draw(names, random))
}

/** Few keys, so that requests meet. Few writes, because each repairs the damage to its key. */
export function drawClients(names: readonly string[], random: Random): Step[] {
  return Array.from({ length: 300 }, () => ({
    at: random.between(0, BUSY_MS),
    kind: random.int(5) === 0 ? 'write' : 'read',
    node: random.pick(names),
    key: `k${random.int(20)}`,
  }))
}

/** Any number of nodes at once, because quorums hide the loss of one. */
export function drawCrashes(names: readonly string[], random: Random): Step[] {
  const nodes = random.sample(names, 1 + random.int(names.length))
  return [{ at: random.between(0, BUSY_MS), kind: 'crash', nodes, span: random.between(0, 5000) }]
}

/** Some are long enough for the failure detector to notice. */
export function drawPartitions(names: readonly string[], random: Random): Step[] {
  return Array.from({ length: 2 }, () => ({
    at: random.between(0, BUSY_MS),
    kind: 'partition',
    nodes: random.sample(names, 1 + random.int(2)),
    span: random.between(0, 15_000),
  }))
}

/** Several nodes, so that a key can get two new replicas. */
export function drawRingChanges(names: readonly string[], random: Random): Step[] {
  return names.slice(3).flatMap((node): Step[] => {
    const at = random.between(0, BUSY_MS / 2)
    return [
      { at, kind: 'leave', node },
      { at: at + random.between(0, BUSY_MS), kind: 'join', node },
    ]
  })
}

/** Aims at the time between an acknowledgement and the disk, which a slow disk widens. */
export function drawPowerCut(names: readonly string[], random: Random): Step[] {
  const at = random.between(0, BUSY_MS)
  return [
    { at, kind: 'slow-disk', nodes: names, span: 100 },
    { at: at + random.between(10, 100), kind: 'crash', nodes: names, span: 500 },
    ...names.flatMap((node): Step[] => [
      { at: at + 10, kind: 'write', node, key: `last_${node}` },
      { at: at + 1000, kind: 'read', node, key: `last_${node}` },
    ]),
  ]
}

/** Aims at detectors that all stop at once, while they have verdicts to take back. */
function drawPause(names: readonly string[], random: Random): Step[] {
  return [
    { at: BUSY_MS, kind: 'partition', nodes: random.sample(names, 2), span: 14_000 },
    { at: BUSY_MS + 11_000, kind: 'pause', nodes: names, span: 5000 },
  ]
}
// ANCHOR_END: scenario

// ANCHOR: property
/** The end of the run, in which all faults are long over. */
const CALM_MS = 20_000

export function findViolation(history: History): string | undefined {
  return findStaleRead(history) ?? findLateAlarm(history) ?? findLastingAlarm(history)
}

export function findStaleRead({ operations }: History): string | undefined {
  for (const read of operations.filter(({ kind, isOk }) => kind === 'read' && isOk)) {
    const writes = operations.filter(({ kind, key }) => kind === 'write' && key === read.key)
    const source = writes.find(({ value }) => value === read.value)
    const result = `${read.node} read ${read.key} = ${read.value || 'nothing'}`
    if (source === undefined && read.value !== '') return `${result}, which nobody wrote`
    const newer = writes.find(
      (write) => precedes(write, read) && (source === undefined || precedes(source, write)),
    )
    if (newer !== undefined) return `${result} after ${newer.value} was acknowledged`
  }
  return undefined
}

/** A write without an acknowledgement precedes nothing, because it may take effect at any time. */
function precedes(first: Operation, second: Operation): boolean {
  return first.isOk && first.end < second.start
}

export function findLateAlarm({ verdicts, end }: History): string | undefined {
  const late = verdicts.find(({ at, isDown }) => isDown && at > end - CALM_MS)
  return late && `${late.by} marked ${late.peer} down without a cause`
}

export function findLastingAlarm({ verdicts }: History): string | undefined {
  const last = new Map(verdicts.map((verdict) => [`${verdict.by} ${verdict.peer}`, verdict]))
  const lasting = [...last.values()].find(({ isDown }) => isDown)
  return lasting && `${lasting.by} still sees ${lasting.peer} as down`
}
// ANCHOR_END: property

// ANCHOR: shrink
/** Removes ever smaller slices, and starts over until no step can go. */
export function shrink<T>(steps: readonly T[], fails: (steps: readonly T[]) => boolean): T[] {
  let best = [...steps]
  for (let size = Math.ceil(best.length / 2); size >= 1; size = Math.floor(size / 2))
    for (let from = 0; from < best.length;) {
      const rest = [...best.slice(0, from), ...best.slice(from + size)]
      if (fails(rest)) best = rest
      else from += size
    }
  return best.length < steps.length ? shrink(best, fails) : best
}
// ANCHOR_END: shrink
