/** Creates a keyspace when an application starts, which all its instances may do at once. */
import type { AgentRequests } from './agent-requests.ts'
import { ClientError } from './client-error.ts'
import { DROP_WAIT_MS } from './keyspace-drop.ts'
import type { ChangeBody } from './api/request-schemas.ts'
import { abortableSleep } from './when-aborted.ts'

type CreateRequest = Extract<ChangeBody, { readonly kind: 'create' }>

const POLL_INTERVAL_MS = 100
/** The refusals that end once a ring exists, or a member returns. */
const RETRIED_CODES: ReadonlySet<string> = new Set(['ring.none', 'keyspace.drop-unreached'])

/** @see Client.ensureKeyspace */
export async function ensureKeyspace(
  requests: AgentRequests,
  body: CreateRequest,
  waitMs: number,
  signal?: AbortSignal,
): Promise<void> {
  const deadline = performance.now() + waitMs
  /** The outcome of the last request. */
  let outcome: { readonly waitsFor?: string | undefined } | ClientError | undefined
  /** The agent that got that request. */
  let askedUrl: string | undefined
  for (;;) {
    // Checked before a refusal is thrown, because another instance may have been faster. The agent
    // that refused is asked, because the request may have failed over from one without a ring.
    const isRefused = outcome instanceof ClientError && outcome.code === 'change.refused'
    const options = { signal, preferredUrl: isRefused ? askedUrl : undefined }
    const { keyspaces, pendingDrops } = await requests.callAny('GET /v1/cluster', {}, options)
    const drop = pendingDrops?.find(({ keyspace }) => keyspace === body.keyspace)
    if (drop !== undefined) {
      if (!(performance.now() < deadline)) throw createDroppingError(body, drop.id)
      // The drop has refused an earlier request, or undoes it.
      outcome = undefined
      await abortableSleep(POLL_INTERVAL_MS, signal)
      continue
    }
    if (keyspaces.some(({ name }) => name === body.keyspace)) return
    if (outcome instanceof ClientError && !RETRIED_CODES.has(outcome.code)) throw outcome
    if (outcome !== undefined && !(performance.now() < deadline))
      throw outcome instanceof ClientError ? outcome : createLateError(body, outcome.waitsFor)
    if (outcome === undefined || outcome instanceof ClientError)
      outcome = await requestCreation(requests, body, signal, (url) => (askedUrl = url))
    await abortableSleep(POLL_INTERVAL_MS, signal)
  }
}

function createDroppingError({ keyspace }: CreateRequest, id: string): ClientError {
  return new ClientError({
    code: 'keyspace.late',
    message: `The keyspace ${keyspace} is still being dropped, by the request ${id}.`,
    next: 'Call `ensureKeyspace` again before you write rows. `doctor()` shows what the drop waits for. To keep the keyspace, cancel that request.',
  })
}

async function requestCreation(
  requests: AgentRequests,
  body: CreateRequest,
  signal: AbortSignal | undefined,
  onAttempt: (url: string) => void,
) {
  try {
    const response = await requests.callAny(
      'POST /v1/changes',
      { body },
      { extraTimeoutMs: DROP_WAIT_MS, signal, onAttempt },
    )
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
