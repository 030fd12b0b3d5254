/** Creates the join token of a running agent's cluster. */
import { msg, setting } from '../../base/text/message.ts'
import { openKeyring } from '../disk/keyring-file.ts'
import { OperatorError } from '../failure.ts'
import { isFixedPeer } from '../health/readiness.ts'
import { encodeJoinToken } from '../keys/join-token.ts'
import { monotonic } from '../system/clock.ts'
import type { AgentComponents } from './components.ts'
import { getConfiguredRole } from '../../node/configured-role.ts'

/** @throws {OperatorError} if the agent has no keyring, or is an application host */
export async function createJoinToken(components: AgentComponents): Promise<string> {
  const { address, configuration, internalAddress, node } = components
  const { keyring, cluster } = configuration
  if (getConfiguredRole(configuration) === 'application-host')
    throw new OperatorError(
      'code.none',
      'This agent is an application host, which creates no join token.',
      'Ask a member of the ring.',
    )
  if (keyring === '')
    throw new OperatorError(
      'code.none',
      `The cluster ${cluster} has no key of its own, so it has no join token.`,
      msg`Start other agents with ${setting('seeds', address)}. A cluster created with
          ${setting('new')} has a key and a join token.`,
    )
  const [key] = (await openKeyring(keyring)).keys
  const others = node.view(monotonic()).members.filter(isFixedPeer)
  const local = [address, internalAddress ?? []].flat()
  const seeds = [...local, ...others.map((peer) => peer.address)]
  return encodeJoinToken({
    cluster,
    seeds,
    key,
    ring: node.lazyRingView().clusterId || undefined,
    kv: configuration.kv,
  })
}
