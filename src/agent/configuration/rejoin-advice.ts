/**
 * Advice for operators on how to rejoin a cluster with an empty data directory, without
 * bootstrapping a second ring by accident.
 */
import { existsSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { manualStep, type AdvisedStep } from '../../base/advice.js'
import type { Address } from '../../base/machine.js'
import {
  command,
  joinMessages,
  msg,
  remoteCommand,
  setting,
  type MessageText,
} from '../../base/message.js'
import { shellQuote } from '../../base/shell-quote.js'
import type { RestoredRing } from '../../cluster/durable-ring.js'
import { findRingMember, type RecordMember, type RingRecord } from '../../cluster/record/record.js'
import { getCommandLineName } from '../../cluster/recovery-advice.js'
import type { HostId } from '../../gossip/identity.js'
import type { Configuration } from './configuration.js'
import { OperatorError } from '../failure.js'

/** The settings that determine how an agent finds its cluster. */
type JoinSettings = Pick<Configuration, 'dataDir' | 'seeds' | 'join' | 'keyring' | 'new'> &
  Partial<Pick<Configuration, 'ephemeral'>>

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
): PreviousMembership {
  if (record === undefined) return { peerAddresses: [] }
  const self = findRingMember(record, hostId)
  const others = record.members.filter((each) => each !== self).map(({ address }) => address)
  return {
    peerAddresses: others.slice(0, MAX_SUGGESTED_SEEDS),
    ...(self && { replaces: getCommandLineName(record, self) }),
  }
}

/**
 * Returns the path of the keyring that the agent generates itself or receives through a join token.
 */
export function getManagedKeyringPath(dataDir: string): string {
  return join(dataDir, 'keyring')
}

/**
 * Returns the steps to replace an unusable data directory. The old one is moved aside, not deleted:
 * it may hold data that no other node has, and it shows that the host belongs to a cluster (see
 * `bootstrap-guard.ts`).
 */
export function adviseFreshStart(
  settings: JoinSettings,
  previous: PreviousMembership = {},
): AdvisedStep[] {
  const moveAside: AdvisedStep = { do: 'run', argv: createMoveAsideCommand(settings.dataDir) }
  return [...(settings.ephemeral === true ? [] : [moveAside]), adviseRejoin(settings, previous)]
}

/**
 * Like `adviseFreshStart`, for a running agent. It must first be stopped safely, because its peers may
 * depend on its data.
 */
export function adviseStopAndFreshStart(
  settings: JoinSettings,
  record: RingRecord | undefined,
  hostId: HostId,
): AdvisedStep[] {
  const previous = getPreviousMembership(record, hostId)
  const node = previous.replaces ?? hostId
  const why = msg`once ${command('drain --check')} on this host reports that it is safe`.text
  return [{ do: 'stop', node, why }, ...adviseFreshStart(settings, previous)]
}

/** Name prefix of the subdirectory that receives the old contents of a mounted data directory. */
export const BACKUP_DIR_PREFIX = 'away'

/**
 * Returns a shell command that moves the data directory aside. A mount point, as in a container,
 * cannot be moved, so its contents go into a subdirectory instead.
 */
function createMoveAsideCommand(dataDir: string): string[] {
  const path = resolve(dataDir)
  const isMounted = existsSync(path) && statSync(path).dev !== statSync(dirname(path)).dev
  const base = isMounted ? join(path, BACKUP_DIR_PREFIX) : `${path}.away`
  let target = base
  for (let i = 2; existsSync(target); i++) target = `${base}-${i}`
  if (!isMounted) return ['mv', path, target]
  const findArgs = ['-mindepth', '1', '-maxdepth', '1', '!', '-name', `${BACKUP_DIR_PREFIX}*`]
  // `lost+found` belongs to the file system, and only root may move it.
  findArgs.push('!', '-name', 'lost+found')
  const move = `mkdir "$1" && find -H "$0" ${findArgs.map(shellQuote).join(' ')} -exec mv -t "$1" {} +`
  return ['sh', '-c', move, path, target]
}

/**
 * Returns the step that restarts the agent with the settings needed to rejoin. An agent that has
 * seeds or a join token normally needs no further address.
 */
export function adviseRejoin(
  settings: JoinSettings,
  { peerAddresses, replaces }: PreviousMembership = {},
): AdvisedStep {
  const { seeds, join: joinToken, keyring, dataDir } = settings
  const isAlone = peerAddresses?.length === 0
  const needsNoFlags = isAlone || joinToken !== ''
  // A managed keyring is lost with the data directory, so a new join token is needed.
  const needsJoinToken =
    !needsNoFlags &&
    (keyring === getManagedKeyringPath(dataDir) || (!peerAddresses && seeds.length === 0))
  const needsSeeds = !needsNoFlags && !needsJoinToken && seeds.length === 0
  const flags = [
    ...(replaces === undefined || isAlone ? [] : [setting('replace', replaces)]),
    ...(needsJoinToken ? [setting('join', 'TOKEN')] : []),
    ...(needsSeeds ? [setting('seeds', (peerAddresses ?? []).join())] : []),
  ]
  const added = flags.length === 0 ? '' : msg` with ${joinMessages(flags, ' and ')}`
  const withoutNew = settings.new && !isAlone ? msg`, and without ${setting('new')}` : ''
  const tokenHint = needsJoinToken
    ? msg`. To get the TOKEN, run ${remoteCommand('cluster join-token')}
    on another host`
    : ''
  return manualStep(msg`Start this agent again${added}${withoutNew}${tokenHint}`)
}

const REMOVE_REPLACE_STEP = manualStep(msg`Remove ${setting('replace')}`)

/** The node state found in the data directory. */
interface RestoredState {
  readonly restored: { readonly hostId: HostId } | null
  readonly restoredRing: Pick<RestoredRing, 'record'>
  /** The disk is stale: its votes or rows were rolled back to an earlier state. */
  readonly isStale: boolean
}

/**
 * Explains why `--replace` is ignored: it names this node itself, or the agent knows no cluster.
 * Returns undefined if the setting may take effect or already has.
 *
 * @throws {OperatorError} replace.itself if it names this node and the disk is stale, because the
 *   node could neither vote nor serve rows
 */
export function checkReplaceSetting(
  configuration: JoinSettings & Pick<Configuration, 'replace'>,
  { restored, restoredRing: { record }, isStale }: RestoredState,
): { readonly reason: MessageText; readonly steps: readonly AdvisedStep[] } | undefined {
  const { replace, dataDir, seeds, join: joinToken } = configuration
  // With `--new`, a separate check rejects `--replace`.
  if (
    replace !== '' &&
    record === null &&
    seeds.length === 0 &&
    joinToken === '' &&
    !configuration.new
  )
    return {
      reason: msg`${setting('replace')} is ignored until a member contacts this node: neither
          ${setting('seeds')} nor ${setting('join')} is set`,
      steps: [adviseRejoin(configuration)],
    }
  const self = restored && record && findRingMember(record.record, restored.hostId)
  const isReplaceTarget = ({ name, hostId }: Pick<RecordMember, 'name' | 'hostId'>): boolean =>
    replace === name || replace === hostId
  if (!self || !isReplaceTarget(self)) return undefined
  // The node has already replaced one with the same name, and the flag was left in its settings.
  if (record.record.banned.some((each) => each.as === 'replaced' && isReplaceTarget(each)))
    return undefined
  const cause = `the data directory ${dataDir} belongs to ${self.name} itself`
  // A sole member is exempt, because its data exists nowhere else.
  if (isStale && record.record.members.length > 1)
    throw new OperatorError(
      'replace.itself',
      `This agent cannot replace ${replace}: ${cause}.`,
      adviseFreshStart(configuration, getPreviousMembership(record.record, self.hostId)),
    )
  const [stop, ...others] = adviseStopAndFreshStart(configuration, record.record, self.hostId)
  const replacementSteps = stop
    ? [{ ...stop, why: `to replace its disk, ${stop.why}` }, ...others]
    : []
  return {
    reason: msg`${setting('replace')} is ignored: ${cause}`,
    steps: [REMOVE_REPLACE_STEP, ...(record.record.members.length > 1 ? replacementSteps : [])],
  }
}
