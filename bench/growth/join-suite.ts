/** The suite of what operators watch during a movement. */
import { until } from '../../test/harness/until.ts'
import { createKeyspaces, getRingSettings, RING_SIZE, startRing } from './real-ring.ts'
import { createCaseBuilders, type Suite } from './suite.ts'

const { command, http, idle } = createCaseBuilders<'keyspaces'>()

export const duringJoin: Suite<'keyspaces'> = {
  name: 'during a join',
  limits: { keyspaces: { small: [1, 1], large: [230, 256] } },
  start: (subject) => startRing(subject, { externalData: true }),
  async fill(application) {
    await createKeyspaces(application)
    // No store streams anything, so the join does not end.
    await application.startAgent({ ...getRingSettings(RING_SIZE), externalData: true })
    await until(async () => (await application.client.moves()).moves.length > 0)
  },
  cases: [
    http('GET /v1/moves'),
    http('GET /v1/status'),
    http('GET /v1/doctor'),
    http('GET /metrics'),
    command('ring --draw'),
    idle(),
  ],
}
