/** The messages of the Rapid protocol. */
import { list, struct, u32, union, varint, type Infer } from '../../../src/base/wire/codec.ts'
import { MAX_LIST_ITEMS, shortText } from '../built-in.ts'

/** A process has a new `id` each time that it joins. */
const Process = struct({ id: varint, name: shortText, address: shortText, started: varint })
export type RapidProcess = Infer<typeof Process>

const Cut = list(Process, MAX_LIST_ITEMS)
/** Processes ordered by ID. Those that are members are removed, and the others are added. */
export type RapidCut = Infer<typeof Cut>

const Alert = struct({ subject: Process, rings: list(varint, 64) })
export type EdgeAlert = Infer<typeof Alert>

/** `of` is the ID of the configuration to which a message belongs, and `by` that of its sender. */
const consensus = {
  /** The fast round. */
  vote: { of: u32, by: varint, cut: Cut },
  prepare: { of: u32, rank: varint },
  promise: { of: u32, by: varint, rank: varint, votedIn: varint, cut: Cut },
  accept: { of: u32, rank: varint, cut: Cut },
  accepted: { of: u32, by: varint, rank: varint, cut: Cut },
}

export const RapidMessage = union({
  ...consensus,
  probe: { subject: varint, epoch: varint, round: varint },
  answer: { subject: varint, round: varint },
  alerts: { of: u32, alerts: list(Alert, MAX_LIST_ITEMS) },
  /** Sent to a seed, which responds with the joiner's observers. */
  prejoin: { joiner: Process },
  observers: { of: u32, addresses: list(shortText, 64) },
  join: { of: u32, joiner: Process },
  /** Asks the joiner to retry, because the configuration has changed since the seed responded. */
  again: { of: u32 },
  configuration: { epoch: varint, members: Cut },
  leave: { subject: Process },
})
export type RapidMessage = Infer<typeof RapidMessage>
export type ConsensusMessage = Extract<RapidMessage, { kind: keyof typeof consensus }>
