/** Tests that the voters can still decrypt a killed holder's release after a key rotation. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writeKeyring } from '../../../src/agent/disk/keyring-file.ts'
import { generateKey } from '../../../src/agent/keys/keyring.ts'
import { DatagramTransport } from '../../../src/agent/net/datagrams.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentCleanup, startRing } from './ring.ts'

setUpAgentCleanup()
afterEach(() => void jest.restoreAllMocks())

test('the release on exit is encrypted again when the primary key changes', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-rotation-'))
  const keyring = join(folder, 'keyring')
  const first = generateKey([])
  const second = generateKey([first.id])
  await writeKeyring(keyring, { keys: [first, second], mode: undefined })
  const prepare = jest.spyOn(DatagramTransport.prototype, 'prepareDetachedDatagram')
  // The second byte of an encrypted datagram names its key.
  const findLastKeyId = (): number | undefined => {
    const result = prepare.mock.results.at(-1)
    return result?.type === 'return' ? result.value?.bytes[1] : undefined
  }
  await startRing(3, { keyring })
  expect(findLastKeyId()).toBe(first.id)

  await writeKeyring(keyring, { keys: [second, first], mode: undefined })
  await until(() => findLastKeyId() === second.id)
  await rm(folder, { recursive: true })
})
