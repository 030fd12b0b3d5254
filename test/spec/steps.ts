/** The steps of a trace, as recorder.ts writes them and trace.pml reads them. */

export const OPERATIONS = [
  'start',
  'startReconfiguration',
  'endReconfiguration',
  'recover',
  'follow',
  'prepare',
  'acquire',
  'disown',
  'release',
  'handleAccepted',
  'renew',
  'endLease',
  'promise',
  'nack',
  'accept',
  'erase',
  'revoke',
  'learn',
  'sendState',
  'receiveState',
  'endGracePeriod',
  'startVoting',
  'restart',
  'replace',
  'checkRegister',
  'checkDisk',
  'checkToken',
] as const

export type Operation = (typeof OPERATIONS)[number]

export interface Step {
  readonly op: Operation
  /** The arguments. trace.pml shows what they mean for each operation. */
  readonly x: number
  readonly y: number
  readonly z: number
  /** The simulated time, in milliseconds. */
  readonly at: number
}

/** How many accept requests, and how many state transfers, can be in flight at once. */
export const REQUEST_SLOTS = 64
export const TRANSFER_SLOTS = 16

/** The macros that trace.pml needs. Operation 0 ends the trace. */
export const TRACE_DEFINES = {
  REQUEST_SLOTS,
  TRANSFER_SLOTS,
  ...Object.fromEntries(OPERATIONS.map((op, index) => [`OP_${op}`, index + 1])),
}

export function encodeSteps(steps: readonly Step[]): string {
  return steps.map(({ op, x, y, z }) => `${OPERATIONS.indexOf(op) + 1} ${x} ${y} ${z}\n`).join('')
}
