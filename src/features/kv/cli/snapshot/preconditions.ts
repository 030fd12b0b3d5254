/** Checks that a cluster can take a whole restore, before the restore changes anything. */
import { STORE_KIND_METADATA_KEY } from '../../../../base/metadata-keys.ts'
import { escapeText } from '../../../../base/text/escape-text.ts'
import { command, msg, setting } from '../../../../base/text/message.ts'
import { toSentence } from '../../../../base/text/sentence.ts'
import { callAgent, RESPONSE_TIMEOUT_MS } from '../../../../cli/client/api.ts'
import { CommandFailure } from '../../../../cli/failure.ts'
import type { ClusterResponse } from '../../../../client/api/change-schemas.ts'
import type { ChangeBody } from '../../../../client/api/request-schemas.ts'
import { DROP_WAIT_MS } from '../../../../client/keyspace-drop.ts'

/** The changes that a restore makes to the ring. */
export type RestoreChange = Extract<ChangeBody, { kind: 'create' | 'configure' }>

interface RestorePlan {
  readonly changes: readonly RestoreChange[]
  /** The keyspaces to write to. Empty if there are no rows. */
  readonly keyspaces: readonly string[]
  /** The consistency level of the writes. */
  readonly level: string
}

/** @throws {CommandFailure} for the first precondition that does not hold */
export async function checkPreconditions(url: string, plan: RestorePlan): Promise<void> {
  await checkRoles(url, plan)
  if (plan.keyspaces.length > 0) {
    await checkStore(url)
    if (['QUORUM', 'EACH_QUORUM', 'ALL'].includes(plan.level.toUpperCase()))
      await checkQuorums(url, plan.keyspaces)
  }
  // The planner would reject a keyspace that does not exist yet. Unsetting has the other
  // preconditions of that setting.
  for (const change of plan.changes)
    await checkChange(
      url,
      namesNewKeyspace(change, plan.changes) ? { ...change, value: '' } : change,
    )
}

/** @throws {CommandFailure} if one of the keyspaces would vanish, together with the restored rows */
export function checkPendingDrops(
  { pendingDrops }: ClusterResponse,
  names: readonly string[],
): void {
  const drop = pendingDrops?.find(({ keyspace }) => names.includes(keyspace))
  if (drop === undefined) return
  throw refuse(
    msg`The drop of keyspace ${escapeText(drop.keyspace)} is still pending. Wait for it with
      ${command('wait', escapeText(drop.id))}, then run the restore again.`,
    'change.refused',
  )
}

/** Whether a change is a setting that names a keyspace which one of `changes` creates. */
function namesNewKeyspace(
  change: RestoreChange,
  changes: readonly RestoreChange[],
): change is Extract<RestoreChange, { kind: 'configure' }> {
  return (
    change.kind === 'configure' &&
    change.name === 'balanceKeyspace' &&
    changes.some((other) => other.kind === 'create' && other.keyspace === change.value)
  )
}

function refuse(reason: ReturnType<typeof msg>, code: string): CommandFailure {
  return new CommandFailure(msg`Nothing was restored. ${reason}`, undefined, code)
}

async function checkRoles(url: string, { changes, keyspaces }: RestorePlan): Promise<void> {
  const { roles } = await callAgent(url, 'GET /v1/access', {})
  const needed = [
    ...(keyspaces.length > 0 ? ['rows'] : []),
    ...(changes.length > 0 ? ['operate'] : []),
  ]
  if (needed.every((role) => roles.some((held) => held === role))) return
  throw refuse(msg`Use an API token with the roles ${needed.join(',')}.`, 'token.role')
}

async function checkStore(url: string): Promise<void> {
  const { members } = await callAgent(url, 'GET /v1/gossip', {})
  const { facts = [] } = members.find(({ self }) => self) ?? {}
  if (facts.some(({ key, text }) => key === STORE_KIND_METADATA_KEY && text === 'kv')) return
  throw refuse(
    msg`The snapshot has rows, but this agent does not run the built-in store. Restart all agents
      with ${setting('kv')}.`,
    'kv.off',
  )
}

async function checkQuorums(url: string, keyspaces: readonly string[]): Promise<void> {
  const { findings } = await callAgent(url, 'GET /v1/doctor', {})
  const unavailable = findings.find(
    ({ code, evidence }) =>
      code === 'ranges.unavailable' && keyspaces.some((name) => name === evidence?.['keyspace']),
  )
  if (unavailable === undefined) return
  const reason = toSentence(escapeText(unavailable.what))
  throw refuse(msg`${reason} Run ${command('doctor')}.`, 'kv.unavailable')
}

async function checkChange(url: string, change: RestoreChange): Promise<void> {
  const preview = await callAgent(
    url,
    'POST /v1/changes',
    { body: { ...change, dry: true } },
    { timeoutMs: RESPONSE_TIMEOUT_MS + DROP_WAIT_MS },
  )
  if (!('verdict' in preview) || (preview.verdict !== 'refused' && preview.verdict !== 'waits'))
    return
  const reason = toSentence(escapeText(preview.why))
  if (preview.verdict === 'waits')
    throw refuse(msg`${reason} Run ${command('doctor')}.`, 'change.refused')
  if (change.kind === 'configure') throw refuse(msg`${reason}`, 'change.refused')
  if (preview.code === 'keyspace.drop-unreached')
    throw refuse(
      msg`${reason} Bring them back or, if no agent runs there, add --accept-data-loss.`,
      preview.code,
    )
  // The snapshot's replication may not suit this cluster, for example if it names a missing
  // datacenter.
  const create = command('keyspace create', change.keyspace, '--replication', 'DC=N')
  throw refuse(
    msg`${reason} To use another replication factor, create the keyspace with ${create}, then run
      the restore again.`,
    'change.refused',
  )
}
