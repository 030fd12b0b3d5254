/** What the suites store and publish. Cases use the first keyspace, service and tag. */
import { TAG_METADATA_PREFIX } from '../../src/gossip/tags.ts'
import { range } from './suite.ts'

export const VALUE = 'x'.repeat(100)

export function listKeyspaces(count: number): string[] {
  return range(count).map((i) => (i === 0 ? 'shop' : `tenant${String(i).padStart(3, '0')}`))
}

export function listServices(count: number) {
  const names = range(count).map((i) => (i === 0 ? 'web' : `service${i}`))
  return names.map((name, i) => ({ id: name, name, port: 8000 + i, tags: ['blue'] }))
}

export function listTags(count: number): { key: string; value: Uint8Array }[] {
  const value = Buffer.from('a value of 24 characters')
  return range(count).map((i) => ({ key: `${TAG_METADATA_PREFIX}label${i}`, value }))
}
