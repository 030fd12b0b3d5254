/**
 * The situations of a ring with rows: every change under every fault. Each of three racks holds one
 * replica of a row, and only nodes of the third rack fail, so every row keeps a quorum.
 */
import type { Millis } from '../../src/base/machine.ts'
import { createDelay, nameNodes } from './gossip-situations.ts'
import type { RingSituation } from './situation.ts'

const SEED_COUNT = 4
const INITIAL_SIZE = 6
const RACK_COUNT = 3
const DEATH_AT_MS: Millis = 3000
const CHANGE_AT_MS: Millis = 15_000
/** A fault begins while the change is under way. */
const FAULT_AT_MS: Millis = CHANGE_AT_MS + 200
const FAULT_MS: Millis = 10_000
const RUN_MS: Millis = 40_000

const MEMBERS = nameNodes(1, INITIAL_SIZE)
const FAULTY = 'n3'
const DEPARTING = 'n6'
const JOINING = 'n7'

interface Step {
  readonly at: Millis
  readonly action: object
}

interface Fault {
  readonly links?: readonly object[]
  /** What happens to the faulty node. */
  readonly steps?: readonly Step[]
}

const FAULTS: Record<string, Fault> = {
  calm: {},
  'loss 10 %': { links: [{ link: { loss: 0.1 } }] },
  'nodes 100 ms apart': { links: [{ link: { delay: createDelay(50) } }] },
  'a member restarts': stopAndRestart('crash'),
  'a host reboots': stopAndRestart('outage'),
  'a member pauses': impair({ kind: 'stall', nodes: [FAULTY] }),
  'a member is cut off': impair({ kind: 'partition', sides: [[FAULTY]] }),
  'a disk hangs': impair({ kind: 'disk hang', nodes: [FAULTY] }),
  'a clock is a minute ahead': {
    steps: [{ at: FAULT_AT_MS, action: { kind: 'clock offset', nodes: [FAULTY], offset: 60_000 } }],
  },
}

const REMAINING = MEMBERS.filter((name) => name !== DEPARTING)
const DEATH: Step = { at: DEATH_AT_MS, action: { kind: 'outage', nodes: [DEPARTING] } }

/** The steps of each change, and the members after it. */
const CHANGES: Record<string, { steps: readonly Step[]; members?: readonly string[] }> = {
  'no change': { steps: [] },
  'a join': {
    steps: [{ at: CHANGE_AT_MS, action: { kind: 'start', nodes: [JOINING] } }],
    members: [...MEMBERS, JOINING],
  },
  'a decommission': { steps: [request('decommission')], members: REMAINING },
  'a removal': { steps: [DEATH, request('remove')], members: REMAINING },
  'a replacement': {
    steps: [DEATH, { at: CHANGE_AT_MS, action: { kind: 'replace', node: DEPARTING, by: JOINING } }],
    members: [...REMAINING, JOINING],
  },
}

export function listRingSituations(): RingSituation[] {
  const nodes = [
    ...MEMBERS.map((name, i) => ({ name, rack: `rack${(i % RACK_COUNT) + 1}` })),
    { name: JOINING, rack: `rack${RACK_COUNT}`, startAt: null },
  ]
  return Object.entries(FAULTS).flatMap(([fault, { links = [], steps: faultSteps = [] }]) =>
    Object.entries(CHANGES).map(([change, { steps, members }]) => ({
      kind: 'ring' as const,
      title: `ring, ${fault}, ${change}`,
      seedCount: SEED_COUNT,
      scenario: {
        initialSize: INITIAL_SIZE,
        nodes,
        links,
        tokens: 4,
        replicationFactor: RACK_COUNT,
        // The comparison sends the requests itself, so that all builds get the same ones.
        load: { clients: 0, keys: 1, pause: 0 },
        maxRowLatency: 2,
        steps: [...steps, ...faultSteps],
        faultPhase: RUN_MS,
      },
      impaired: faultSteps.length > 0 ? [FAULTY] : [],
      ...(members && { change: { since: CHANGE_AT_MS, members } }),
    })),
  )
}

function impair(action: object): Fault {
  return { steps: [{ at: FAULT_AT_MS, action: { ...action, span: FAULT_MS } }] }
}

function stopAndRestart(kind: 'crash' | 'outage'): Fault {
  return {
    steps: [
      { at: FAULT_AT_MS, action: { kind, nodes: [FAULTY] } },
      { at: FAULT_AT_MS + FAULT_MS, action: { kind: 'restart', nodes: [FAULTY], disk: 'kept' } },
    ],
  }
}

function request(kind: 'decommission' | 'remove'): Step {
  return {
    at: CHANGE_AT_MS,
    action: { kind: 'request', by: 'n1', request: { kind, node: DEPARTING } },
  }
}
