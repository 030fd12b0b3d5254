/**
 * Checks every few seconds that the agent's sockets still listen, and reopens those that do not.
 * The operating system can close a socket, and a Unix socket's file can be deleted, without any
 * event in the process.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import type { Millis } from '../../base/machine.js'
import { errorText } from '../../base/thrown.js'
import type { ListeningAddress } from '../net/listening-address.js'
import type { Findings } from './own-findings.js'

/** Shorter than the time that peers take to mark a silent node down. */
const LOOK: Millis = 5000

export interface UpkeepListener {
  /**
   * Called when the agent stops listening at an address. `opened` is called when it listens again.
   */
  readonly shut: (address: string) => void
  readonly opened: (address: string) => void
  readonly findings: Findings
}

/**
 * Starts watching the agent's few listening sockets.
 *
 * @returns a function that stops the watchdog, and resolves when any running check has finished
 */
export function keepListening(
  posts: readonly ListeningAddress[],
  { shut, opened, findings }: UpkeepListener,
): () => Promise<void> {
  /** The last error from reopening each closed listener. Bounded by the listeners. */
  const troubles = new Map<ListeningAddress, string>()

  const keep = async (post: ListeningAddress): Promise<void> => {
    // A closed listener can recover by itself, if its socket file is put back.
    const stands = await post.stands()
    if (stands && !troubles.has(post)) return
    if (!troubles.has(post)) shut(post.address)
    try {
      if (!stands) await post.open()
      troubles.delete(post)
      opened(post.address)
    } catch (error) {
      troubles.set(post, errorText(error))
    }
  }

  const look = async (): Promise<void> => {
    for (const post of posts) await keep(post)
    if (troubles.size === 0) {
      findings.over('address.shut')
      return
    }
    const failures = [...troubles].map(([{ address }, error]) => ({ address, error }))
    findings.tell(createFinding('address.shut', { failures }))
  }

  let looking: Promise<void> | undefined
  const timer = setInterval(() => {
    looking ??= look().finally(() => (looking = undefined))
  }, LOOK).unref()
  return async () => {
    clearInterval(timer)
    await looking
  }
}
