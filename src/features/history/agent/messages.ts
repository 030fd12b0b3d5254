/** The requests between agents. An older agent rejects them as unknown, so they need no feature level. */
import {
  choice,
  list,
  nullable,
  roundedVarint,
  struct,
  text,
  u32,
  type Infer,
} from '../../../base/wire/codec.ts'
import { TOPICS } from '../core/entry.ts'

export const HISTORY_SERVICE = 'history'
export const READ_METHOD = `${HISTORY_SERVICE}/read`
export const PROBE_METHOD = `${HISTORY_SERVICE}/probe`

/** The most entries that one agent sends, in bytes. */
export const MAX_EXCERPT_BYTES = 768 * 1024
export const MAX_REFERENCE_BYTES = 512
export const MAX_REFERENCES = 32
export const MAX_REQUEST_BYTES = 64 * 1024

const references = list(text(MAX_REFERENCE_BYTES), MAX_REFERENCES)

export const readRequest = struct({
  /** The wall clock of the sender, on which `since` and `until` are. */
  now: roundedVarint,
  since: roundedVarint,
  until: roundedVarint,
  topics: list(choice(...TOPICS), TOPICS.length),
  subjects: references,
  mentions: references,
  maxBytes: roundedVarint,
})
export type HistoryReadRequest = Infer<typeof readRequest>

export const readResponse = struct({
  text: text(MAX_EXCERPT_BYTES),
  begins: roundedVarint,
  cutUntil: nullable(roundedVarint),
  clockSetAt: roundedVarint,
  startedAt: roundedVarint,
  /** The sender's wall clock. */
  now: roundedVarint,
})
export type HistoryReadResponse = Infer<typeof readResponse>

export const probeRequest = struct({ origin: text(64), id: text(64) })

export const probeResponse = struct({
  generation: roundedVarint,
  /** Since the probe arrived, on the monotonic clock. Null if it has not. */
  ageMicros: nullable(roundedVarint),
  /** Empty without a ring. */
  ringDigest: text(128),
  epoch: roundedVarint,
  /** The agents that the sender takes for running. */
  members: roundedVarint,
  membersDigest: u32,
})
export type ProbeReport = Infer<typeof probeResponse>
