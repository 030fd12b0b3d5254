/** The keyspace that the request benchmarks fill with rows. */
import { callAgent } from '../../src/cli/client/api.ts'
import { until } from '../../test/harness/until.ts'
import type { VoterCluster, VoterName } from './voters.ts'

/** Creates the keyspace `bench`, and waits until all agents have it. */
export async function createBenchKeyspace(
  voters: Pick<VoterCluster, 'names' | 'apiAddress'>,
): Promise<void> {
  const api = `http://${voters.apiAddress('n1')}`
  const body = { kind: 'create', keyspace: 'bench', replication: { dc1: 3 } } as const
  const create = (): Promise<boolean> =>
    callAgent(api, 'POST /v1/changes', { body }).then(
      () => true,
      () => false,
    )
  await until(create, 'a ring that takes a keyspace')
  const hasKeyspace = async (name: VoterName): Promise<boolean> => {
    const url = `http://${voters.apiAddress(name)}/v1/kv/bench/none`
    return (await fetch(url)).ok
  }
  await until(
    async () => (await Promise.all(voters.names.map(hasKeyspace))).every(Boolean),
    'a keyspace of all agents',
  )
}
