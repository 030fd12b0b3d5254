/**
 * Looks after the addresses at which an agent listens. The system may end a socket while the process lives,
 * or somebody delete the file of a Unix socket, and no event tells the agent that nobody reaches it there any
 * more. So each address is checked every few seconds, and opened anew where it is closed.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import type { Millis } from '../../base/machine.js'
import { errorText } from '../../base/thrown.js'
import type { ListeningAddress } from '../net/listening-address.js'
import type { Findings } from './own-findings.js'

/** Between two checks: shorter than the time in which others call a silent node down. */
const LOOK: Millis = 5000

export interface UpkeepListener {
  /** The agent no longer listens at an address. `opened` follows once it does again. */
  readonly shut: (address: string) => void
  readonly opened: (address: string) => void
  readonly findings: Findings
}

/**
 * Begins to look after them: an agent listens at a handful of addresses.
 *
 * @returns ends it, and resolves once nothing is opened any more
 */
export function keepListening(
  posts: readonly ListeningAddress[],
  { shut, opened, findings }: UpkeepListener,
): () => Promise<void> {
  /** Why they could not be opened again; at most one a post. */
  const troubles = new Map<ListeningAddress, string>()

  const keep = async (post: ListeningAddress): Promise<void> => {
    // One that was shut may stand again by itself: somebody has put its file back.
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
