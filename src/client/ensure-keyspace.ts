/** Creates a keyspace when an application starts, which all its instances may do at once. */
import type { AgentRequests } from './agent-requests.js'
import { ClientError } from './client-error.js'
import type { ChangeBody } from './request-schemas.js'
import type { SubmittedDrops } from './submitted-drops.js'
import { abortableSleep } from './when-aborted.js'

type CreateRequest = Extract<ChangeBody, { readonly kind: 'create' }>

const POLL_INTERVAL_MS = 100

/** @see Client.ensureKeyspace */
export async function ensureKeyspace(
  requests: AgentRequests,
  drops: SubmittedDrops,
  body: CreateRequest,
  waitMs: number,
): Promise<void> {
  const deadline = performance.now() + waitMs
  const dropEpoch = await waitForDrops(drops, body, deadline)
  /** The outcome of the last request. */
  let outcome: { readonly waitsFor?: string | undefined } | ClientError | undefined
  for (;;) {
    // Checked before a refusal is thrown, because another instance may have been faster.
    const { epoch, keyspaces } = await requests.callAny('GET /v1/cluster', {})
    // After a failover or behind a load balancer, this agent may still list the dropped keyspace.
    if (epoch !== null && epoch < dropEpoch) {
      await sleepWhileDropping(body, deadline)
      continue
    }
    if (keyspaces.some(({ name }) => name === body.keyspace)) return
    if (outcome instanceof ClientError && outcome.code !== 'ring.none') throw outcome
    if (outcome !== undefined && !(performance.now() < deadline))
      throw outcome instanceof ClientError ? outcome : createLateError(body, outcome.waitsFor)
    if (outcome === undefined || outcome instanceof ClientError)
      outcome = await requestCreation(requests, body)
    await abortableSleep(POLL_INTERVAL_MS, undefined)
  }
}

/** @returns the epoch by which the client's drops of the keyspace had ended, or 0 */
async function waitForDrops(
  drops: SubmittedDrops,
  body: CreateRequest,
  deadline: number,
): Promise<number> {
  let lastEpoch = 0
  for (const drop of drops.list(body.keyspace)) {
    let epoch: number | undefined
    while ((epoch = await drops.findEndEpoch(drop)) === undefined)
      await sleepWhileDropping(body, deadline)
    lastEpoch = Math.max(lastEpoch, epoch)
  }
  return lastEpoch
}

/** @throws {ClientError} `keyspace.late` after the deadline */
async function sleepWhileDropping({ keyspace }: CreateRequest, deadline: number): Promise<void> {
  if (performance.now() < deadline) return abortableSleep(POLL_INTERVAL_MS, undefined)
  throw new ClientError({
    code: 'keyspace.late',
    message: `The keyspace ${keyspace} is still being dropped.`,
    next: 'Call `ensureKeyspace` again before you write rows. `doctor()` shows what the drop waits for.',
  })
}

async function requestCreation(requests: AgentRequests, body: CreateRequest) {
  try {
    const response = await requests.callAny('POST /v1/changes', { body })
    const waitsFor = 'waitsFor' in response ? response.waitsFor : undefined
    return { waitsFor: typeof waitsFor === 'string' ? waitsFor : undefined }
  } catch (error) {
    if (error instanceof ClientError) return error
    throw error
  }
}

function createLateError({ keyspace }: CreateRequest, waitsFor: string | undefined): ClientError {
  return new ClientError({
    code: 'keyspace.late',
    message: `The keyspace ${keyspace} does not exist yet: ${waitsFor ?? 'the ring has not decided the request'}.`,
    next: 'The request remains pending. `doctor()` shows what it waits for.',
  })
}
