/** Claims each ring that the node gets, and shows it to the other agents on this machine. */
import { getClusterId } from '../../cluster/record/record.ts'
import { renderErrorForOrigins } from '../configuration/origins.ts'
import { OperatorError } from '../failure.ts'
import type { Host } from '../feature.ts'
import { isEvent } from '../events/events.ts'
import { shorten } from '../joining/local-identity.ts'
import { createRivalError } from '../joining/rivals.ts'
import { recordStoredRing } from '../joining/stored-rings.ts'
import type { AgentComponents } from './components.ts'

/**
 * Must be called before gossip starts.
 * @param halt stops the node at once, before it can grant a lock of a ring that it has not claimed
 */
export function watchRing(
  host: Pick<Host, 'node' | 'subscribe'>,
  { claim, localPeers, configuration, address, scopes }: AgentComponents,
  halt: (error: OperatorError) => void,
): void {
  const { ephemeral, kv, origins } = configuration
  const { node } = host
  let recorded: string | undefined
  let lastWrite = Promise.resolve()
  const showRing = (): void => {
    const { record, self: hostId } = node
    if (record === undefined) return
    const ringId = getClusterId(record.record, record.digest)
    if (claim !== undefined) {
      const rivals = claim.takeRing(record, 'ring', true)
      if (rivals.length > 0) throw createRivalError(claim, configuration, rivals, true)
      const hasPeers = !ephemeral && record.record.members.length > 1
      const changed = { host: shorten(hostId), hasPeers }
      if (changed.host !== claim.own.host || hasPeers !== claim.own.hasPeers) claim.update(changed)
    }
    void localPeers?.setRing({ hostId, ringId })
    if (claim?.home === undefined || !claim.coversUser || recorded === ringId) return
    recorded = ringId
    const { home, identity } = claim
    const agent = { ...identity, address, pid: process.pid, since: Date.now(), ringId }
    const kind = { isDiscovered: localPeers !== undefined, hasRows: kv }
    lastWrite = lastWrite.then(() => recordStoredRing(home, agent, kind))
  }
  const showOrHalt = (): void => {
    try {
      showRing()
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error
      halt(renderErrorForOrigins(origins, error))
    }
  }
  if (claim === undefined && localPeers === undefined) return
  scopes.files.deferTask(() => lastWrite)
  host.subscribe((entry) => isEvent(entry, 'ring.changed') && showOrHalt())
  showOrHalt()
}
