/** Tests that the components of an agent raise and clear their findings. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newGrant } from '../../../src/agent/api/grants.js'
import { openAccess } from '../../../src/agent/api/access.js'
import { RowsHealth } from '../../../src/agent/data/rows-health.js'
import { Encryption } from '../../../src/agent/encryption/encryption.js'
import type { Findings } from '../../../src/agent/health/own-findings.js'
import { lookAtFiles } from '../../../src/agent/system/file-watch.js'
import type { GossipView } from '../../../src/gossip/view.js'
import { until } from '../../until.js'

let base = ''
const found = new Set<string>()
const findings: Findings = {
  tell: ({ code }) => void found.add(code),
  over: (code) => void found.delete(code),
}

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-told-'))
  found.clear()
})
afterEach(() => rmSync(base, { recursive: true, force: true }))

const silent = (): void => undefined

/**
 * Replaces the file with `wrong` (or removes it) and waits for the finding, then restores the file
 * and waits for the finding to clear.
 */
async function spoilt(code: string, path: string, wrong: string | undefined): Promise<void> {
  const kept = `${path}.kept`
  renameSync(path, kept)
  if (wrong !== undefined) writeFileSync(path, wrong, { mode: 0o600 })
  await until(() => {
    lookAtFiles()
    return found.has(code)
  })
  renameSync(kept, path)
  await until(() => {
    lookAtFiles()
    return !found.has(code)
  })
}

test('an invalid tokens file raises tokens.refused until it is fixed', async () => {
  const path = join(base, 'tokens')
  writeFileSync(path, newGrant('ann', 'read').line, { mode: 0o600 })
  const access = await openAccess(path, silent)
  access.begin(findings)
  try {
    await spoilt('tokens.refused', path, 'no grant\n')
  } finally {
    access.close()
  }
})

const nobody = { members: [], seeds: [], differing: [], clocks: [], counters: {} }
const view: GossipView = {
  ...{ cluster: 'c', self: 'n1', started: true, digest: 0, health: 0 },
  ...nobody,
}
const surroundings = {
  ...{ findings, publish: silent, subscribe: silent, unknownKey: silent },
  ...{ view: () => view, ring: () => [] },
}

test('a peer with an unknown key raises key.unknown until the key is added', async () => {
  const [one, two] = ['1', '2'].map((id) => `${id} ${id.repeat(64)}\n`)
  const [path, theirs] = [join(base, 'ours'), join(base, 'theirs')]
  writeFileSync(path, one ?? '', { mode: 0o600 })
  writeFileSync(theirs, two ?? '', { mode: 0o600 })
  const given = { encryption: 'require', cluster: 'c' } as const
  const listeners = process.listenerCount('SIGCONT')
  const encryption = await Encryption.open({ ...given, keyring: path }, silent)
  const peer = await Encryption.open({ ...given, keyring: theirs }, silent)
  encryption.begin({ ...surroundings, isPeer: () => true })
  try {
    // All agents share one SIGCONT listener. With one each, Node.js would warn of a leak.
    expect(process.listenerCount('SIGCONT')).toBe(listeners + 1)
    encryption.shield.open(peer.shield.seal(Buffer.from('hello')), '127.0.0.1:1')
    await until(() => found.has('key.unknown'))
    writeFileSync(path, two ?? '')
    await encryption.look()
    expect(found.has('key.unknown')).toBe(false)
  } finally {
    encryption.close()
    peer.close()
  }
})

test('a missing keyring raises keyring.refused until it is restored', async () => {
  const path = join(base, 'ring')
  writeFileSync(path, `1 ${'1'.repeat(64)}\n`, { mode: 0o600 })
  const given = { keyring: path, encryption: 'require', cluster: 'c' } as const
  const encryption = await Encryption.open(given, silent)
  encryption.begin({ ...surroundings, isPeer: () => false })
  try {
    await spoilt('keyring.refused', path, undefined)
  } finally {
    encryption.close()
  }
})

test('an engine that truncates scans raises rows.engine', () => {
  const health = new RowsHealth(silent)
  health.begin(findings, () => Promise.resolve())
  health.cut()
  health.end()
  expect([...found]).toEqual(['rows.engine'])
})
