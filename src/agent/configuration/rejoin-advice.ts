/**
 * Advice for operators on how to rejoin a cluster with an empty data directory, without
 * bootstrapping a second ring by accident.
 */
import {
  manualStep,
  JOIN_TOKEN_HINT,
  SAFE_STOP_CLAUSE,
  type AdvisedStep,
} from '../../base/text/advice.ts'
import type { Address } from '../../base/machine.ts'
import { joinMessages, msg, setting } from '../../base/text/message.ts'
import { getLastKnownAddress, type AddressLookup } from '../../cluster/record/member-address.ts'
import { findRingMember, type RingRecord } from '../../cluster/record/record.ts'
import { getCommandLineName } from '../../cluster/recovery-advice.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Configuration } from './configuration.ts'
import { getManagedKeyringPath } from './managed-keyring.ts'
import { createMoveAsideCommand } from './move-aside-command.ts'

/** The settings that determine how an agent finds its cluster. */
export type JoinSettings = Pick<Configuration, 'dataDir' | 'seeds' | 'join' | 'keyring' | 'new'> &
  Partial<Pick<Configuration, 'ephemeral' | 'storage'>>

/** What is known about the ring that this host belonged to. */
export interface PreviousMembership {
  /**
   * Addresses of a few other members. Empty if there are none, so that the agent bootstraps again.
   * Absent if unknown.
   */
  readonly peerAddresses?: readonly Address[]
  /** The node to replace, if the old node may still be a ring member. */
  readonly replaces?: string
}

const MAX_SUGGESTED_SEEDS = 3

export function getPreviousMembership(
  record: RingRecord | undefined,
  hostId: HostId,
  lookUp: AddressLookup,
): PreviousMembership {
  if (record === undefined) return { peerAddresses: [] }
  const self = findRingMember(record, hostId)
  const others = record.members.filter((each) => each !== self)
  return {
    peerAddresses: others
      .slice(0, MAX_SUGGESTED_SEEDS)
      .map((each) => getLastKnownAddress(each, lookUp)),
    ...(self && { replaces: getCommandLineName(record, self) }),
  }
}

/**
 * Returns the steps to replace an unusable data directory. The old one is moved aside, not deleted:
 * it may hold data that no other node has, and it shows that the host belongs to a cluster (see
 * `existing-ring.ts`).
 */
export function adviseFreshStart(
  settings: JoinSettings,
  previous: PreviousMembership = {},
): AdvisedStep[] {
  const moveAside: AdvisedStep = { do: 'run', argv: createMoveAsideCommand(settings.dataDir) }
  return [
    ...(settings.ephemeral === true ? [] : [moveAside]),
    ...adviseEmptyEngine(settings),
    adviseRejoin(settings, previous),
  ]
}

/**
 * A new node refuses an engine that is not empty. Even an engine that lost all its data may have
 * stored a few writes before the agent noticed.
 */
function adviseEmptyEngine({ storage = '' }: JoinSettings): AdvisedStep[] {
  if (storage === '') return []
  return [manualStep(msg`If the engine ${storage} stores its rows elsewhere, empty it`)]
}

/**
 * Like `adviseFreshStart`, for a running agent. It must first be stopped safely, because its peers
 * may depend on its data.
 */
export function adviseStopAndFreshStart(
  settings: JoinSettings,
  record: RingRecord | undefined,
  hostId: HostId,
  lookUp: AddressLookup,
): [stop: AdvisedStep, ...restart: AdvisedStep[]] {
  const previous = getPreviousMembership(record, hostId, lookUp)
  const node = previous.replaces ?? hostId
  return [{ do: 'stop', node, why: SAFE_STOP_CLAUSE }, ...adviseFreshStart(settings, previous)]
}

/** Returns the step that restarts the agent with the settings needed to rejoin. */
export function adviseRejoin(
  settings: JoinSettings,
  { peerAddresses, replaces }: PreviousMembership = {},
): AdvisedStep {
  // A sole member has no cluster to rejoin, so it bootstraps again with unchanged settings.
  if (peerAddresses?.length === 0) return manualStep(msg`Start this agent again`)
  const missing = findMissingJoinSetting(settings, peerAddresses)
  const flags = [
    ...(replaces === undefined ? [] : [setting('replace', replaces)]),
    ...(missing === 'join' ? [setting('join', 'FILE')] : []),
    ...(missing === 'seeds' ? [setting('seeds', (peerAddresses ?? []).join())] : []),
  ]
  const withFlags = flags.length === 0 ? '' : msg` with ${joinMessages(flags, ' and ')}`
  const withoutNew = settings.new ? msg`, and without ${setting('new')}` : ''
  const tokenHint = missing === 'join' ? JOIN_TOKEN_HINT : ''
  return manualStep(msg`Start this agent again${withFlags}${withoutNew}${tokenHint}`)
}

/** Returns the setting that an agent with an empty data directory lacks to reach its cluster. */
function findMissingJoinSetting(
  { seeds, join: joinToken, keyring, dataDir }: JoinSettings,
  peerAddresses: readonly Address[] | undefined,
): 'join' | 'seeds' | undefined {
  if (joinToken !== '') return undefined
  // A managed keyring is lost with the data directory, and only a join token restores it.
  if (keyring === getManagedKeyringPath(dataDir)) return 'join'
  if (seeds.length > 0) return undefined
  return peerAddresses === undefined ? 'join' : 'seeds'
}
