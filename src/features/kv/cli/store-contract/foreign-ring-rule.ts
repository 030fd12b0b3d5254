/** The rule for a store whose agent was redeployed, and has bootstrapped a new ring. */
import { FORBIDDEN_TASK_TIMEOUT_MS, PROGRESS_TIMEOUT_MS } from './limits.ts'
import type { StoreRule } from './store-rule.ts'
import { RuleViolation } from './violation.ts'

export const FOREIGN_RING_RULE: StoreRule = {
  code: 'ring.foreign',
  name: 'neither serves nor deletes rows beside an agent of another ring',
  likelyCause:
    "The store does not keep its ring's `clusterId` with its rows, or does not check it.",
  section: 'stay-in-one-ring',
  affectsAllRows: true,
  async run(cluster) {
    const node = cluster.node('n2')
    const { proxy } = node
    const other = await cluster.addAgent('other', ['--expect', '1'], 'other')
    await cluster.until('a second ring', async () => (await other.agent.moves()).epoch)
    await cluster.killStore(node)
    proxy.redirect(other.apiAddress)
    proxy.releaseTasks()
    node.mayExit = true
    node.startStore()
    const isListening = async (): Promise<boolean> =>
      (await node.tryRead(cluster.rows.name, 'local', 'absent', PROGRESS_TIMEOUT_MS)) !== undefined
    await cluster.until('n2 to listen or to exit', () => node.hasStoreExited || isListening(), {
      store: node,
    })
    const isServing = async (): Promise<boolean> =>
      typeof (await other.agent.moves()).served === 'number'
    await cluster.poll(FORBIDDEN_TASK_TIMEOUT_MS, () => node.hasStoreExited || isServing())
    if (await isServing())
      throw new RuleViolation('n2 reported an epoch to an agent of another ring', {})

    // Beside its own agent the store must work again, with all its rows.
    await cluster.killStore(node)
    await cluster.removeNode(other)
    proxy.redirect(node.apiAddress)
    node.mayExit = false
    await cluster.startStore(node)
  },
}
