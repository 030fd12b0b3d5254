/**
 * Finds the first of several agents that responds, in a time that does not depend on their number.
 *
 * A host that is dead or cut off is silent, and a request that times out there may have been executed.
 * So agents are probed with a request that changes nothing, and only the one that is chosen gets the
 * real request.
 *
 * The first agent is probed alone. Once all that were probed have failed, or been silent for `WAVE_MS`,
 * a larger wave of the next agents joins in. No agent is passed over before that,
 * because the order prefers the client's datacenter.
 */
import { ClientError } from './client-error.ts'
import { abortableSleep } from './when-aborted.ts'

const WAVE_MS = 2000
/** The last wave has all remaining agents. */
const WAVE_SIZES = [1, 8, 64, Infinity]
/** The time that the last wave gets, even if the timeout would end before. */
const LAST_WAVE_MS = 2 * WAVE_MS
/** Time is counted in steps of this length. */
const TICK_MS = 100
/** A longer step means that the application has blocked its event loop, and no response could be read. */
const MAX_STEP_MS = 500

/** Resolves if the agent can be sent a request. Must reject once the signal aborts. */
type Probe = (url: string, signal: AbortSignal) => Promise<void>

interface Candidate {
  readonly url: string
  /** The counted time at which its probe was sent. */
  readonly probedAt: number
  readonly stop: AbortController
  outcome?: { readonly hasResponded: boolean; readonly error?: unknown }
}

/**
 * @param urls at least one, in the order of preference
 * @param timeoutMs the time after which silent agents are given up
 * @throws {ClientError} `agent.absent` if none responds
 */
export async function findRespondingAgent(
  urls: readonly string[],
  probe: Probe,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const waveMs = Math.min(WAVE_MS, timeoutMs)
  const candidates: Candidate[] = []
  let wave = 0
  let waveAt = 0
  let tick = new AbortController()
  const startProbe = (url: string, probedAt: number): void => {
    const candidate: Candidate = { url, probedAt, stop: new AbortController() }
    candidates.push(candidate)
    void probe(url, candidate.stop.signal)
      .then(
        () => (candidate.outcome = { hasResponded: true }),
        (error: unknown) => (candidate.outcome = { hasResponded: false, error }),
      )
      .then(() => tick.abort())
  }
  try {
    for (let now = 0; !signal.aborted;) {
      const best = candidates.find(
        ({ outcome, probedAt }) => outcome?.hasResponded ?? now - probedAt < waveMs,
      )
      if (best?.outcome !== undefined) return best.url
      const isSilent = candidates.some(({ outcome }) => outcome === undefined)
      if (best === undefined && candidates.length < urls.length) {
        const size = WAVE_SIZES[wave++] ?? Infinity
        for (const url of urls.slice(candidates.length, candidates.length + size))
          startProbe(url, now)
        waveAt = now
      } else if (best === undefined) {
        const endsAt = Math.max(timeoutMs, waveAt + Math.min(LAST_WAVE_MS, timeoutMs))
        if (!isSilent || now >= endsAt) break
      }
      const from = performance.now()
      tick = new AbortController()
      await abortableSleep(Math.min(TICK_MS, waveMs), tick.signal)
      now += Math.min(performance.now() - from, MAX_STEP_MS)
    }
  } finally {
    for (const { stop, outcome } of candidates) if (outcome === undefined) stop.abort()
  }
  const { url, outcome } = candidates.at(-1) ?? {}
  if (outcome?.error instanceof ClientError && outcome.error.code === 'agent.absent')
    throw outcome.error
  const message = `Cannot reach an agent at ${url}${urls.length > 1 ? ', nor any other' : ''}.`
  throw new ClientError({ code: 'agent.absent', message }, 0, outcome?.error)
}
