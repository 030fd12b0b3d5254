/** Tests that the components of an agent raise and clear their findings. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createGrant } from '../../../src/features/security/api/grants.ts'
import { openAccessControl } from '../../../src/features/security/api/access.ts'
import { createLowDiskCheck } from '../../../src/features/kv/agent/low-disk-warning.ts'
import { StorageHealth } from '../../../src/features/kv/agent/storage-health.ts'
import { Encryption } from '../../../src/features/security/encryption/encryption.ts'
import type { FindingReporter } from '../../../src/agent/health/local-findings.ts'
import { reloadWatchedFiles } from '../../../src/agent/system/file-watch.ts'
import type { GossipView, MemberView } from '../../../src/gossip/view.ts'
import { createMember } from '../../cluster/views.ts'
import { until } from '../../harness/until.ts'
import { createTestScope } from '../test-scope.ts'
import type { Host } from '../../../src/agent/feature.ts'

let base = ''
const activeCodes = new Set<string>()
const findings: FindingReporter = {
  report: ({ code }) => void activeCodes.add(code),
  clear: (code) => void activeCodes.delete(code),
}

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-told-'))
  activeCodes.clear()
})
afterEach(() => rmSync(base, { recursive: true, force: true }))

const noop = (): void => undefined

/**
 * Replaces the file with `invalidContent` (or removes it) and waits for the finding. Then
 * restores the file and waits for the finding to clear.
 */
async function expectFindingWhileBroken(
  code: string,
  path: string,
  invalidContent: string | undefined,
): Promise<void> {
  const backup = `${path}.kept`
  renameSync(path, backup)
  if (invalidContent !== undefined) writeFileSync(path, invalidContent, { mode: 0o600 })
  await until(() => {
    reloadWatchedFiles()
    return activeCodes.has(code)
  })
  renameSync(backup, path)
  await until(() => {
    reloadWatchedFiles()
    return !activeCodes.has(code)
  })
}

test('an invalid tokens file raises tokens.refused until it is fixed', async () => {
  const path = join(base, 'tokens')
  writeFileSync(path, createGrant('ann', 'read').line, { mode: 0o600 })
  const scope = createTestScope()
  const access = await openAccessControl(scope, path, noop)
  access.startReporting(findings)
  try {
    await expectFindingWhileBroken('tokens.refused', path, 'no grant\n')
  } finally {
    await scope.close()
  }
})

const emptyLists = { members: [], seeds: [], differing: [], clocks: [], counters: {} }
const view: GossipView = {
  ...{ cluster: 'c', self: 'n1', started: true, digest: 0, health: 0, phiThreshold: 8 },
  ...emptyLists,
}

function createHost(seeds: readonly string[], members: readonly MemberView[] = []): Host {
  const node = { view: () => ({ ...view, members, seeds: seeds.map((address) => ({ address })) }) }
  const sources = { features: { states: [] } }
  const hooks = { publish: noop, subscribe: noop, emit: noop }
  return { configuration: {}, node, sources, findings, ...hooks } as unknown as Host
}

test('a peer with an unknown key raises key.unknown until the key is added', async () => {
  const [key1, key2] = ['1', '2'].map((id) => `${id} ${id.repeat(64)}\n`)
  const path = join(base, 'ours')
  const peerPath = join(base, 'theirs')
  writeFileSync(path, key1 ?? '', { mode: 0o600 })
  writeFileSync(peerPath, key2 ?? '', { mode: 0o600 })
  const settings = { encryption: 'require', cluster: 'c' } as const
  const listenerCount = process.listenerCount('SIGCONT')
  const scope = createTestScope()
  const encryption = await Encryption.open(scope, { ...settings, keyring: path }, noop)
  const peer = await Encryption.open(scope, { ...settings, keyring: peerPath }, noop)
  encryption.start(createHost(['127.0.0.1:1']))
  try {
    // All agents share one SIGCONT listener. With one each, Node.js would warn of a leak.
    expect(process.listenerCount('SIGCONT')).toBe(listenerCount + 1)
    encryption.cipher.open(peer.cipher.seal(Buffer.from('hello')), '127.0.0.1:1')
    await until(() => activeCodes.has('key.unknown'))
    writeFileSync(path, key2 ?? '')
    await encryption.reloadKeyring()
    expect(activeCodes.has('key.unknown')).toBe(false)
  } finally {
    await scope.close()
  }
})

test.each([
  { senders: ['app1', 'app2', 'app3', 'n2'], named: ['n2'] },
  { senders: ['app1'], named: ['app1'] },
])('of $senders with an unknown key, key.unknown names $named', async ({ senders, named }) => {
  const scope = createTestScope()
  const open = (id: string): Promise<Encryption> => {
    const keyring = join(base, id)
    writeFileSync(keyring, `${id} ${id.repeat(64)}\n`, { mode: 0o600 })
    return Encryption.open(scope, { encryption: 'require', cluster: 'c', keyring }, noop)
  }
  const members = senders.map((name) =>
    createMember(name, {
      address: `${name}:1`,
      role: name === 'n2' ? 'storing' : 'application-host',
    }),
  )
  using report = jest.spyOn(findings, 'report')
  try {
    const encryption = await open('1')
    const peer = await open('2')
    encryption.start(createHost([], members))
    for (const { address } of members)
      encryption.cipher.open(peer.cipher.seal(Buffer.from('hello')), address)
    await until(() => activeCodes.has('key.unknown'))
    const peers = named.map((name) => ({ address: `${name}:1` }))
    expect(report.mock.calls[0]?.[0]).toMatchObject({ code: 'key.unknown', evidence: { peers } })
  } finally {
    await scope.close()
  }
})

test('a missing keyring raises keyring.refused until it is restored', async () => {
  const path = join(base, 'ring')
  writeFileSync(path, `1 ${'1'.repeat(64)}\n`, { mode: 0o600 })
  const settings = { keyring: path, encryption: 'require', cluster: 'c' } as const
  const scope = createTestScope()
  const encryption = await Encryption.open(scope, settings, noop)
  encryption.start(createHost([]))
  try {
    await expectFindingWhileBroken('keyring.refused', path, undefined)
  } finally {
    await scope.close()
  }
})

test('an engine that truncates scans raises rows.engine', () => {
  const health = new StorageHealth(noop)
  const scope = createTestScope()
  health.start(scope, findings, () => Promise.resolve())
  health.onTruncatedRange()
  void scope.close()
  expect([...activeCodes]).toEqual(['rows.engine'])
})

test('a disk raises disk.low while less than twice minFreeDisk is free', async () => {
  let freeMib = 0
  const getFree = () => Promise.resolve(freeMib * 2 ** 20)
  const check = createLowDiskCheck(base, 256 * 2 ** 20, findings, getFree)
  const codes = []
  for (freeMib of [512, 511, 100, 512]) {
    await check()
    codes.push([...activeCodes])
  }
  expect(codes).toEqual([[], ['disk.low'], ['disk.low'], []])
})
