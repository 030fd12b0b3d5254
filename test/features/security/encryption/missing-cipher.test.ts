/** Tests startup on a runtime without ChaCha20-Poly1305, such as Bun. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import crypto from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { formatKeyLine, generateKey } from '../../../../src/agent/keys/keyring.ts'
import { createMembership } from '../../../../src/entry/gossip.ts'
import { configurationOf, runAgent, type Agent } from '../../../../src/index.ts'

let folder: string

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-cipher-'))
  jest.spyOn(crypto, 'createCipheriv').mockImplementation(() => {
    throw Object.assign(new Error('Unknown cipher'), { code: 'ERR_CRYPTO_UNKNOWN_CIPHER' })
  })
  syncBuiltinESMExports()
})

afterEach(() => {
  jest.restoreAllMocks()
  syncBuiltinESMExports()
  rmSync(folder, { recursive: true })
})

function startAgent(encryption: 'off' | 'require'): Promise<Agent> {
  const keyring = join(folder, 'keyring')
  writeFileSync(keyring, `${formatKeyLine(generateKey([]))}\n`, { mode: 0o600 })
  const settings = { bind: '127.0.0.1:0', api: 'off', dataDir: join(folder, 'data'), expect: 1 }
  return runAgent(configurationOf({ ...settings, keyring, encryption }), { signals: false })
}

test('an agent that encrypts fails to start with cipher.unavailable', async () => {
  await expect(startAgent('require')).rejects.toMatchObject({
    name: 'OperatorError',
    code: 'cipher.unavailable',
  })
})

test('an agent with a keyring starts without the cipher if encryption is off', async () => {
  const agent = await startAgent('off')
  await expect(agent.stop('now')).resolves.toBeUndefined()
})

test('a gossip-only member with a key fails to start with cipher.unavailable', async () => {
  const options = { bind: '127.0.0.1:0', key: 'ab'.repeat(32) }
  await expect(createMembership(options)).rejects.toMatchObject({
    name: 'MembershipError',
    code: 'cipher.unavailable',
  })
})
