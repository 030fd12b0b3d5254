/**
 * A child process that simulates a briefly full disk with a file size limit, which needs no root.
 * It prints the keys that were stored, then keeps the database open until stdin ends.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { StateDatabase } from '../../../src/agent/disk/state-database.ts'
import { StateStore } from '../../../src/agent/disk/state-store.ts'

function limitFileSize(soft: string): void {
  execFileSync('prlimit', ['--pid', String(process.pid), `--fsize=${soft}:`])
}

export async function writeOnFullDisk(directory: string): Promise<void> {
  // Without a handler the signal would end the process.
  process.on('SIGXFSZ', () => undefined)
  const storedKeys: string[] = []
  const { database } = await StateDatabase.open(directory)
  let key = ''
  const store = new StateStore(database, (_, ok) => (ok ? storedKeys.push(key) : 0))
  const persist = async (next: string, size = 10): Promise<void> => {
    key = next
    store.persist(1, key, Buffer.alloc(size, key))
    await store.flush()
  }
  await persist('before')
  const { size } = await stat(join(directory, '000003.log'))
  limitFileSize(String(size + 100))
  for (const each of ['refused', 'refused too']) await persist(each, 5000)
  limitFileSize('unlimited')
  for (const each of ['after', 'later']) await persist(each)
  process.stdout.write(`${JSON.stringify(storedKeys)}\n`)
  await once(process.stdin.resume(), 'end')
  await store.close()
}
