/** Logs which test calls a function that `traceFunctions` has changed. */
import { expect } from '@jest/globals'
import { appendFileSync } from 'node:fs'

const logged = new Set<string>()

/** @public The code that directed-tests.ts generates calls this. */
export function recordCall(name: string): void {
  const line = `${name}\t${expect.getState().currentTestName}\n`
  if (!logged.has(line)) appendFileSync(process.env['TESTS_CALL_LOG'] ?? '', line)
  logged.add(line)
}
