/** Checks at startup whether `--replace` can take effect, given the state in the data directory. */
import { manualStep, type AdvisedStep } from '../../base/text/advice.ts'
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import type { RestoredRing } from '../../cluster/changes/wire/durable-ring.ts'
import { lookUpInStoredTable, type StoredMemberTable } from '../../cluster/record/member-address.ts'
import { findRingMember, type RecordMember, type RingRecord } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import { OperatorError } from '../failure.ts'
import type { Configuration } from './configuration.ts'
import {
  adviseFreshStart,
  adviseRejoin,
  adviseStopAndFreshStart,
  getPreviousMembership,
  type JoinSettings,
} from './rejoin-advice.ts'

type ReplaceSettings = JoinSettings & Pick<Configuration, 'replace'>

/** The node state found in the data directory. */
interface RestoredState {
  readonly restored: ({ readonly hostId: HostId } & StoredMemberTable) | null
  readonly restoredRing: Pick<RestoredRing, 'record'>
  /** The disk is stale: its votes or rows were rolled back to an earlier state. */
  readonly isStale: boolean
}

/** Why `--replace` is ignored, and what the operator can do about it. */
interface ReplaceWarning {
  readonly reason: MessageText
  readonly steps: readonly AdvisedStep[]
}

const REMOVE_REPLACE_STEP = manualStep(msg`Remove ${setting('replace')}`)

/**
 * Explains why `--replace` is ignored: it names this node itself, or the agent knows no cluster.
 * Returns undefined if the setting may take effect or already has.
 *
 * @throws {OperatorError} replace.itself if it names this node and the disk is stale, because the
 *   node could neither vote nor serve rows
 */
export function checkReplaceSetting(
  settings: ReplaceSettings,
  { restored, restoredRing, isStale }: RestoredState,
): ReplaceWarning | undefined {
  if (restoredRing.record === null) return checkClusterIsKnown(settings)
  const { record } = restoredRing.record
  const self = restored && findRingMember(record, restored.hostId)
  if (!self || !targetsSelf(settings.replace, record, self)) return undefined

  const cause = `the data directory ${settings.dataDir} belongs to ${self.name} itself`
  const reason = msg`${setting('replace')} is ignored: ${cause}`
  // A sole member keeps its directory even if it is stale, because its data exists nowhere else.
  if (record.members.length === 1) return { reason, steps: [REMOVE_REPLACE_STEP] }
  const lookUp = lookUpInStoredTable(restored)
  if (isStale)
    throw new OperatorError(
      'replace.itself',
      `This agent cannot replace ${settings.replace}: ${cause}.`,
      adviseFreshStart(settings, getPreviousMembership(record, self.hostId, lookUp)),
    )
  const [stop, ...restart] = adviseStopAndFreshStart(settings, record, self.hostId, lookUp)
  const stopToReplace = { ...stop, why: `to replace its disk, ${stop.why}` }
  return { reason, steps: [REMOVE_REPLACE_STEP, stopToReplace, ...restart] }
}

/** Warns if an agent without a ring has `--replace` but no address at which to find the cluster. */
function checkClusterIsKnown(settings: ReplaceSettings): ReplaceWarning | undefined {
  const hasAddress = settings.seeds.length > 0 || settings.join !== ''
  // With `--new`, a separate check rejects `--replace`.
  if (settings.replace === '' || hasAddress || settings.new) return undefined
  return {
    reason: msg`${setting('replace')} is ignored until a member contacts this node: neither
      ${setting('seeds')} nor ${setting('join')} is set`,
    steps: [adviseRejoin(settings)],
  }
}

/**
 * Whether `--replace` refers to this node. It does not if the node has already replaced one with
 * the same name, and the flag was merely left in its settings.
 */
function targetsSelf(replace: string, record: RingRecord, self: RecordMember): boolean {
  const isTarget = ({ name, hostId }: Pick<RecordMember, 'name' | 'hostId'>): boolean =>
    replace === name || replace === hostId
  return isTarget(self) && !record.banned.some((each) => each.as === 'replaced' && isTarget(each))
}
