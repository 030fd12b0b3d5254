/**
 * Checks every few seconds that the agent's sockets still listen, and reopens those that do not.
 * The operating system can close a socket, and a Unix socket's file can be deleted, without any
 * event in the process.
 */
import { createFinding } from '../../reports/finding.ts'
import type { Millis } from '../../base/machine.ts'
import { errorMessage } from '../../base/text/error-details.ts'
import type { ListeningAddress } from '../net/listening-address.ts'
import type { FindingReporter } from './local-findings.ts'
import type { Scope } from '../system/scope.ts'

/** Shorter than the time that peers take to mark a silent node down. */
const CHECK_INTERVAL_MS: Millis = 5000

export interface WatchdogCallbacks {
  /**
   * Called when the agent stops listening at an address. `onReopened` is called when it listens
   * again.
   */
  readonly onClosed: (address: string) => void
  readonly onReopened: (address: string) => void
  readonly findings: FindingReporter
}

/** Watches the agent's few listening sockets until the scope closes. */
export function startListenerWatchdog(
  scope: Scope,
  listeners: readonly ListeningAddress[],
  { onClosed, onReopened, findings }: WatchdogCallbacks,
): void {
  /** The last error from reopening each closed listener. Bounded by the listeners. */
  const reopenErrors = new Map<ListeningAddress, string>()

  const checkListener = async (listener: ListeningAddress): Promise<void> => {
    // A closed listener can recover by itself, if its socket file is put back.
    const isListening = await listener.isListening()
    if (isListening && !reopenErrors.has(listener)) return
    if (!reopenErrors.has(listener)) onClosed(listener.address)
    try {
      if (!isListening) await listener.reopen()
      reopenErrors.delete(listener)
      onReopened(listener.address)
    } catch (error) {
      reopenErrors.set(listener, errorMessage(error))
    }
  }

  scope.every(CHECK_INTERVAL_MS, async (): Promise<void> => {
    for (const listener of listeners) await checkListener(listener)
    if (reopenErrors.size === 0) {
      findings.clear('address.shut')
      return
    }
    const failures = [...reopenErrors].map(([{ address }, error]) => ({ address, error }))
    findings.report(createFinding('address.shut', { failures }))
  })
}
