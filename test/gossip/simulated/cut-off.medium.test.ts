/** DNS denies a service on a member that is down, unless the node knows itself to be cut off. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { formCluster } from './cluster-helpers.ts'

const STEP_MS = 500
const CUT_MS = 120_000

test.each([2, 3, 8])(
  'one of %d nodes knows that it is cut off before it marks another down',
  (size) => {
    const { world } = formCluster(size, { seed: size })
    const listCutOff = () =>
      world.live.flatMap(({ name, node }) => (node?.isCutOff(world.now) === true ? name : []))
    const hasDown = (): boolean => {
      const { node } = world.host('n1')
      return node?.view(world.now).members.some(({ liveness }) => liveness === 'down') === true
    }
    expect(listCutOff()).toEqual([])
    injectFault(world, { kind: 'partition', sides: [['n1']], span: CUT_MS })
    for (let elapsed = STEP_MS; elapsed < CUT_MS; elapsed += STEP_MS) {
      world.run(STEP_MS)
      if (hasDown())
        expect(listCutOff()).toEqual(size === 2 ? expect.arrayContaining(['n1']) : ['n1'])
    }
    expect(hasDown()).toBe(true)
    world.run(CUT_MS)
    expect(listCutOff()).toEqual([])
  },
)
