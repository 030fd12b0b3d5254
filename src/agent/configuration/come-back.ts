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
import { shellWord } from '../../base/shell-word.js'
import type { RestoredRing } from '../../cluster/durable-ring.js'
import { memberOf, type RecordMember, type RingRecord } from '../../cluster/record/record.js'
import { calledIn } from '../../cluster/recovery-advice.js'
import type { HostId } from '../../gossip/identity.js'
import type { Configuration } from './configuration.js'
import { OperatorError } from '../failure.js'

/** The settings that determine how an agent finds its cluster. */
type Given = Pick<Configuration, 'dataDir' | 'seeds' | 'join' | 'keyring' | 'new'> &
  Partial<Pick<Configuration, 'ephemeral'>>

/** What is known about the ring that this host belonged to. */
export interface Former {
  /**
   * Addresses of a few other members. Empty if there are none, so that the agent bootstraps again.
   * Absent if unknown.
   */
  readonly others?: readonly Address[]
  /** The node to replace, if the old node may still be a ring member. */
  readonly as?: string
}

const SEEDS = 3

export function formerOf(record: RingRecord | undefined, hostId: HostId): Former {
  if (record === undefined) return { others: [] }
  const own = memberOf(record, hostId)
  const others = record.members.filter((each) => each !== own).map(({ address }) => address)
  return { others: others.slice(0, SEEDS), ...(own && { as: calledIn(record, own) }) }
}

/**
 * Returns the path of the keyring that the agent generates itself or receives through a join token.
 */
export function ownKeyring(dataDir: string): string {
  return join(dataDir, 'keyring')
}

/**
 * Returns the steps to replace an unusable data directory. The old one is moved aside, not deleted:
 * it may hold data that no other node has, and it shows that the host belongs to a cluster (see
 * `lone-founder.ts`).
 */
export function startAnew(given: Given, former: Former = {}): AdvisedStep[] {
  const emptied: AdvisedStep = { do: 'run', argv: away(given.dataDir) }
  return [...(given.ephemeral === true ? [] : [emptied]), comeBack(given, former)]
}

/**
 * Like `startAnew`, for a running agent. It must first be stopped safely, because its peers may
 * depend on its data.
 */
export function renewedHere(
  given: Given,
  record: RingRecord | undefined,
  hostId: HostId,
): AdvisedStep[] {
  const former = formerOf(record, hostId)
  const node = former.as ?? hostId
  const why = msg`once ${command('drain --check')} on this host reports that it is safe`.text
  return [{ do: 'stop', node, why }, ...startAnew(given, former)]
}

/** Name prefix of the subdirectory that receives the old contents of a mounted data directory. */
export const AWAY = 'away'

/**
 * Returns a shell command that moves the data directory aside. A mount point, as in a container,
 * cannot be moved, so its contents go into a subdirectory instead.
 */
function away(dataDir: string): string[] {
  const path = resolve(dataDir)
  const isMounted = existsSync(path) && statSync(path).dev !== statSync(dirname(path)).dev
  const base = isMounted ? join(path, AWAY) : `${path}.away`
  let target = base
  for (let i = 2; existsSync(target); i++) target = `${base}-${i}`
  if (!isMounted) return ['mv', path, target]
  const others = ['-mindepth', '1', '-maxdepth', '1', '!', '-name', `${AWAY}*`]
  // `lost+found` belongs to the file system, and only root may move it.
  others.push('!', '-name', 'lost+found')
  const move = `mkdir "$1" && find -H "$0" ${others.map(shellWord).join(' ')} -exec mv -t "$1" {} +`
  return ['sh', '-c', move, path, target]
}

/**
 * Returns the step that restarts the agent with the settings needed to rejoin. An agent that has
 * seeds or a join token normally needs no further address.
 */
export function comeBack(given: Given, { others, as }: Former = {}): AdvisedStep {
  const { seeds, join: code, keyring, dataDir } = given
  const isAlone = others?.length === 0
  const isKnown = isAlone || code !== ''
  // A managed keyring is lost with the data directory, so a new join token is needed.
  const needsCode = !isKnown && (keyring === ownKeyring(dataDir) || (!others && seeds.length === 0))
  const needsSeeds = !isKnown && !needsCode && seeds.length === 0
  const flags = [
    ...(as === undefined || isAlone ? [] : [setting('replace', as)]),
    ...(needsCode ? [setting('join', 'TOKEN')] : []),
    ...(needsSeeds ? [setting('seeds', (others ?? []).join())] : []),
  ]
  const added = flags.length === 0 ? '' : msg` with ${joinMessages(flags, ' and ')}`
  const first = given.new && !isAlone ? msg`, and without ${setting('new')}` : ''
  const where = needsCode
    ? msg`. To get the TOKEN, run ${remoteCommand('cluster join-token')}
    on another host`
    : ''
  return manualStep(msg`Start this agent again${added}${first}${where}`)
}

const LEFT_OUT = manualStep(msg`Remove ${setting('replace')}`)

/** The node state found in the data directory. */
interface Before {
  readonly restored: { readonly hostId: HostId } | null
  readonly restoredRing: Pick<RestoredRing, 'record'>
  /** The disk is stale: its votes or rows were rolled back to an earlier state. */
  readonly isEarlier: boolean
}

/**
 * Explains why `--replace` is ignored: it names this node itself, or the agent knows no cluster.
 * Returns undefined if the setting may take effect or already has.
 *
 * @throws {OperatorError} replace.itself if it names this node and the disk is stale, because the
 *   node could neither vote nor serve rows
 */
export function uselessReplace(
  configuration: Given & Pick<Configuration, 'replace'>,
  { restored, restoredRing: { record }, isEarlier }: Before,
): { readonly reason: MessageText; readonly steps: readonly AdvisedStep[] } | undefined {
  const { replace, dataDir, seeds, join: code } = configuration
  // With `--new`, a separate check rejects `--replace`.
  if (replace !== '' && record === null && seeds.length === 0 && code === '' && !configuration.new)
    return {
      reason: msg`${setting('replace')} is ignored until a member contacts this node: neither
          ${setting('seeds')} nor ${setting('join')} is set`,
      steps: [comeBack(configuration)],
    }
  const own = restored && record && memberOf(record.record, restored.hostId)
  const isMeant = ({ name, hostId }: Pick<RecordMember, 'name' | 'hostId'>): boolean =>
    replace === name || replace === hostId
  if (!own || !isMeant(own)) return undefined
  // The node has already replaced one with the same name, and the flag was left in its settings.
  if (record.record.banned.some((each) => each.as === 'replaced' && isMeant(each))) return undefined
  const is = `the data directory ${dataDir} belongs to ${own.name} itself`
  // A sole member is exempt, because its data exists nowhere else.
  if (isEarlier && record.record.members.length > 1)
    throw new OperatorError(
      'replace.itself',
      `This agent cannot replace ${replace}: ${is}.`,
      startAnew(configuration, formerOf(record.record, own.hostId)),
    )
  const [stop, ...others] = renewedHere(configuration, record.record, own.hostId)
  const renewed = stop ? [{ ...stop, why: `to replace its disk, ${stop.why}` }, ...others] : []
  return {
    reason: msg`${setting('replace')} is ignored: ${is}`,
    steps: [LEFT_OUT, ...(record.record.members.length > 1 ? renewed : [])],
  }
}
