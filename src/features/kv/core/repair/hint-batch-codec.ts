/** Wire formats for reading many hinted rows from a replica at once. */
import {
  blob,
  flag,
  list,
  raw,
  struct,
  union,
  varint,
  type Infer,
} from '../../../../base/wire/codec.ts'
import { MAX_STORAGE_KEY_BYTES, MAX_STORAGE_VALUE_BYTES } from '../../../../base/storage.ts'
import { hostId } from '../../../../cluster/record/fields.ts'
import { defineWireFormat, type MessageOf } from '../wire-format.ts'
import { MAX_BATCH_HINTS } from './hints.ts'

const MAX_RANK_BYTES = 32
const ROW_HASH_BYTES = 8
/** An upper bound on one list item without its key or value. */
const MAX_OVERHEAD_BYTES = 64

export const HintedRowsRequest = defineWireFormat(
  'request for hinted rows',
  struct({
    epoch: varint,
    by: hostId,
    to: hostId,
    /** Whether to return the versions themselves instead of their summaries. */
    withValues: flag,
    keys: list(blob(MAX_STORAGE_KEY_BYTES), MAX_BATCH_HINTS),
  }),
  ({ keys }) => keys.reduce((sum, { length }) => sum + length + MAX_OVERHEAD_BYTES, 0),
)
export type HintedRowsRequest = MessageOf<typeof HintedRowsRequest>

const HintedRowState = union({
  /** The epoch fence rejects the read, or the row cannot be read. */
  rejected: {},
  /** The replica lacks the row. Versions up to its purge watermark count as deleted there. */
  absent: { purgeWatermark: varint },
  /** See `RowSummary`. */
  summary: { rank: blob(MAX_RANK_BYTES), hash: raw(ROW_HASH_BYTES) },
  version: { value: blob(MAX_STORAGE_VALUE_BYTES) },
})
export type HintedRowState = Infer<typeof HintedRowState>

/** The states of the first requested rows, in order: as many as the replica chose to read. */
export const HintedRowStates = defineWireFormat(
  'hinted rows',
  list(HintedRowState, MAX_BATCH_HINTS),
  (states) => states.reduce((sum, state) => sum + countStateBytes(state), 0),
)

function countStateBytes(state: HintedRowState): number {
  return MAX_OVERHEAD_BYTES + (state.kind === 'version' ? state.value.length : 0)
}
