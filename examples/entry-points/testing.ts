/** Runs the storage contract with Node's test runner. Replace `MemoryStorage` with your own. */
import { test } from 'node:test'
import { MemoryStorage } from 'murmuration-cluster/storage'
import { storageContract } from 'murmuration-cluster/testing'

const cases = storageContract(() => {
  const subject = new MemoryStorage()
  return Promise.resolve({ subject, end: () => subject.close() })
})

for (const { name, run } of cases) await test(name, run)
