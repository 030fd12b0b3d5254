/** How an agent comes to its cluster with an empty data directory, in a sentence that does not found a second ring. */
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

/** What an agent was told that says how it comes to its cluster. */
type Given = Pick<Configuration, 'dataDir' | 'seeds' | 'join' | 'keyring' | 'new'> &
  Partial<Pick<Configuration, 'ephemeral'>>

/** The ring to which a host belonged until now. */
export interface Former {
  /** Where a few other members are reached; none: it founds its ring again. Absent where nobody knows. */
  readonly others?: readonly Address[]
  /** The node whose place the agent takes, where that may still be a member. */
  readonly as?: string
}

/** Addresses of other members in one command. */
const SEEDS = 3

export function formerOf(record: RingRecord | undefined, hostId: HostId): Former {
  if (record === undefined) return { others: [] }
  const own = memberOf(record, hostId)
  const others = record.members.filter((each) => each !== own).map(({ address }) => address)
  return { others: others.slice(0, SEEDS), ...(own && { as: calledIn(record, own) }) }
}

/** Where an agent keeps keys that it was given by a code, or has made itself. */
export function ownKeyring(dataDir: string): string {
  return join(dataDir, 'keyring')
}

/**
 * For a data directory of no more use. It is kept beside the new one: nobody knows yet whether the others have all that
 * is in it, and it shows that the host belongs to a cluster (`lone-founder.ts`).
 */
export function startAnew(given: Given, former: Former = {}): AdvisedStep[] {
  const emptied: AdvisedStep = { do: 'run', argv: away(given.dataDir) }
  return [...(given.ephemeral === true ? [] : [emptied]), comeBack(given, former)]
}

/** The same where the agent runs, and others may need what it has until they are back. */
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

/** How the name of a folder begins that has what a mounted disk held before. */
export const AWAY = 'away'

/** Moves a directory out of the way. One that is itself a mounted disk, as in a container, cannot be moved. */
function away(dataDir: string): string[] {
  const path = resolve(dataDir)
  const isMounted = existsSync(path) && statSync(path).dev !== statSync(dirname(path)).dev
  const base = isMounted ? join(path, AWAY) : `${path}.away`
  let target = base
  for (let i = 2; existsSync(target); i++) target = `${base}-${i}`
  if (!isMounted) return ['mv', path, target]
  const others = ['-mindepth', '1', '-maxdepth', '1', '!', '-name', `${AWAY}*`]
  // That folder is the disk's own, and only root may move it.
  others.push('!', '-name', 'lost+found')
  const move = `mkdir "$1" && find -H "$0" ${others.map(shellWord).join(' ')} -exec mv -t "$1" {} +`
  return ['sh', '-c', move, path, target]
}

/** Flags are put into the words of the operator. Agents that have seeds, or still have their code, need no others. */
export function comeBack(given: Given, { others, as }: Former = {}): AdvisedStep {
  const { seeds, join: code, keyring, dataDir } = given
  const isAlone = others?.length === 0
  const isKnown = isAlone || code !== ''
  // The key of the cluster goes with the data directory.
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

/** What the data directory holds of the node. */
interface Before {
  readonly restored: { readonly hostId: HostId } | null
  readonly restoredRing: Pick<RestoredRing, 'record'>
  /** Its votes or its rows were found to be an earlier copy of themselves. */
  readonly isEarlier: boolean
}

/**
 * Why `--replace` has no effect on this agent, which is the member itself, or knows no cluster; undefined where it may have one, or had it.
 *
 * @throws {OperatorError} replace.itself where its disk is an earlier copy: as before it would not vote, nor give rows
 */
export function uselessReplace(
  configuration: Given & Pick<Configuration, 'replace'>,
  { restored, restoredRing: { record }, isEarlier }: Before,
): { readonly reason: MessageText; readonly steps: readonly AdvisedStep[] } | undefined {
  const { replace, dataDir, seeds, join: code } = configuration
  // `--new` refuses it.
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
  // It has taken the place of a node of its own name, and the flag still stands in its settings.
  if (record.record.banned.some((each) => each.as === 'replaced' && isMeant(each))) return undefined
  const is = `the data directory ${dataDir} belongs to ${own.name} itself`
  // What the only member has is nowhere else.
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
