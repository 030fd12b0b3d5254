/**
 * Starts new encryption sessions when the process receives SIGCONT. A process that is restored from
 * a memory snapshot receives that signal, and would otherwise reuse nonces.
 */
import type { KeyringCipher } from './keyring-cipher.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/**
 * The ciphers in this process. They share one signal listener, because Node warns about more than
 * ten.
 */
const activeCiphers = new Set<KeyringCipher>()

export function renewSessionOnResume(scope: Scope, cipher: KeyringCipher): void {
  if (activeCiphers.size === 0) process.on('SIGCONT', renewAllSessions)
  activeCiphers.add(cipher)
  scope.defer(() => {
    activeCiphers.delete(cipher)
    if (activeCiphers.size === 0) process.off('SIGCONT', renewAllSessions)
  })
}

function renewAllSessions(): void {
  for (const cipher of activeCiphers) cipher.renewSession()
}
