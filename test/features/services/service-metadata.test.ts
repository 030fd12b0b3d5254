/** Tests the gossip encoding of services, and that older agents can still read it. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  choice,
  decodePrefix,
  list,
  pair,
  struct,
  text,
  u16,
} from '../../../src/base/wire/codec.ts'
import {
  canPublishServices,
  decodeServices,
  encodeServices,
  type PublishedService,
} from '../../../src/reports/metadata/service-metadata.ts'
import {
  decodeServiceHealth,
  encodeServiceHealth,
  type AgentHealth,
} from '../../../src/reports/metadata/service-health-metadata.ts'

// The formats of the released agents, which allow trailing bytes. Do not change them.
const releasedServices = list(
  struct({
    id: text(255),
    name: text(63),
    host: text(255),
    port: u16,
    tags: list(text(255), 32),
    texts: list(pair(text(255), text(255)), 32),
  }),
  256,
)
const releasedHealth = pair(
  list(struct({ id: text(255), state: choice('starting', 'failing', 'draining') }), 256),
  list(text(200), 28),
)

const WEB = { id: 'web', name: 'web_1.eu', host: '', port: 0, tags: ['blue'], texts: [] }
const OPTIONS = {
  weights: { passing: 3, warning: 0 },
  taggedAddresses: [],
  enableTagOverride: true,
}
const CHECK = { id: 'alive', name: '', type: 'ttl', notes: 'n' }
const EMPTY = new Uint8Array()

test.each([
  { limit: 'name length', fields: { name: 'n'.repeat(64) } },
  { limit: 'tag length', fields: { tags: ['t'.repeat(256)] } },
  { limit: 'tag count', fields: { tags: Array.from({ length: 33 }, String) } },
  { limit: 'value length', fields: { texts: [['key', 'v'.repeat(256)] as const] } },
])('a service over the released $limit hides no other from released agents', ({ fields }) => {
  const detailed = { ...WEB, options: OPTIONS, checks: [CHECK] }
  const large = { ...WEB, id: 'large', checks: [{ ...CHECK, id: 'other' }], ...fields }
  const bytes = encodeServices([large, detailed]) ?? EMPTY
  expect(decodePrefix(releasedServices, bytes)).toEqual([WEB])
  expect(decodeServices(bytes)).toEqual([detailed, large])
})

test('released agents see a service in maintenance as draining', () => {
  const health: AgentHealth = {
    unhealthy: [{ id: 'web', state: 'draining', words: 'disk', isInMaintenance: true }],
    checks: [{ id: 'alive', status: 'warning', output: 'slow' }],
    nodeMaintenance: 'reboot',
  }
  const bytes = encodeServiceHealth(health) ?? EMPTY
  expect(decodePrefix(releasedHealth, bytes)).toEqual([
    [{ id: 'web', state: 'draining' }],
    ['disk'],
  ])
  expect(decodeServiceHealth(bytes)).toEqual(health)
})

test("the marks of the agent's own texts follow the bytes of an entry without marks", () => {
  const service = { id: 'web', state: 'failing', words: 'closed' } as const
  const check = { id: 'alive', status: 'critical', output: 'slow' } as const
  const unmarked = { unhealthy: [service], checks: [check, check] }
  const marked = {
    unhealthy: [{ ...service, isAgentText: true }],
    checks: [check, { ...check, isAgentText: true }],
  }
  const former = encodeServiceHealth(unmarked) ?? EMPTY
  const bytes = encodeServiceHealth(marked) ?? EMPTY
  expect(bytes.subarray(0, former.length)).toEqual(former)
  expect(decodeServiceHealth(former)).toEqual(unmarked)
  expect(decodeServiceHealth(bytes)).toEqual(marked)
})

test('a truncated extension does not hide the services before it', () => {
  const bytes = encodeServices([{ ...WEB, checks: [CHECK] }]) ?? EMPTY
  expect(decodeServices(bytes.subarray(0, -1))).toEqual([WEB])
})

test('the worst health of any accepted services fits in an entry of the same size', async () => {
  const id = fc.integer({ min: 1, max: 255 }).map((length) => 'x'.repeat(length))
  const shapes = fc.record({ id, checkIds: fc.array(id, { maxLength: 6 }) })
  const output = '€'.repeat(300)
  const property = fc.property(shapes, fc.constantFrom(512, 4096), (shape, maxBytes) => {
    const checks = shape.checkIds.map((checkId) => ({ ...CHECK, id: checkId, notes: '' }))
    const service = { ...WEB, id: shape.id, name: 'a', tags: [], checks }
    const services: PublishedService[] = []
    while (canPublishServices([...services, service], maxBytes)) services.push(service)
    const health: AgentHealth = {
      unhealthy: services.map(() => ({
        id: shape.id,
        state: 'failing',
        words: output,
        isAgentText: true,
      })),
      checks: services.flatMap(() =>
        shape.checkIds.map((each) => ({ id: each, status: 'critical' as const, output })),
      ),
      nodeMaintenance: output,
    }
    expect(encodeServiceHealth(health, maxBytes)?.length).toBeLessThanOrEqual(maxBytes)
  })
  await fc.assert(property, { seed: 1, numRuns: 40 })
})

test('the health metadata fits even if the maximum number of services fail with long IDs and messages', () => {
  const services = Array.from({ length: 104 }, (_, i) => {
    const id = String(i).padEnd(i === 0 ? 158 : 255, 'x')
    return { id, name: 'a', host: '', port: 1, tags: [], texts: [] }
  })
  expect(canPublishServices(services)).toBe(true)
  const words = 'w'.repeat(200)
  const metadata = encodeServiceHealth({
    unhealthy: services.map(({ id }) => ({ id, state: 'failing', words })),
  })
  expect(decodeServiceHealth(metadata ?? new Uint8Array()).unhealthy).toHaveLength(104)
})
