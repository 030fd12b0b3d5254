/**
 * Tests how advice steps are formatted: the complete, quoted command, its precondition and its
 * risk.
 */
import { expect, test } from '@jest/globals'
import {
  formatStep,
  formatSteps,
  getStepCommand,
  SAFE_STOP_CLAUSE,
  type AdvisedStep,
} from '../../../src/base/text/advice.ts'

const REPLACED: AdvisedStep = { do: 'replace', node: "n'3", rack: 'r 7', when: 'gone' }

test('an advised command is complete and shell-quoted', () => {
  expect(formatStep(REPLACED)).toContain(
    "`murmur agent --replace 'n'\\''3' --join FILE --data-dir EMPTY-DIR --rack 'r 7'`",
  )
  expect(getStepCommand(REPLACED)).toContain("n'3")
})

test('a replacement command uses --seeds instead of a join token if seeds are given, and keeps extra flags', () => {
  const step = { ...REPLACED, seeds: ['a:1', 'b:2'], more: ['--kv'] } as const
  expect(getStepCommand(step)?.join(' ')).toBe(
    "murmur agent --replace n'3 --seeds a:1,b:2 --data-dir EMPTY-DIR --rack r 7 --kv",
  )
  expect(formatStep(step)).not.toContain('FILE')
})

test('a step starts with its precondition and ends with its risk', () => {
  const removed: AdvisedStep = { do: 'run', argv: ['murmur', 'remove', 'n3'], loses: ['n3'] }
  expect(formatStep(REPLACED)).toMatch(/^If the node is permanently lost, /)
  expect(formatStep(removed)).toMatch(/^As a last resort, run `murmur remove n3`\. .* n3 .*\.$/)
  const all = formatSteps([{ do: 'start', nodes: ['n10', 'n9'] }, removed])
  expect(all).toMatch(/^Start n9 and n10 again .*\. As a last resort, /)
})

test('a command that must run on a specific host names that host', () => {
  const step: AdvisedStep = { do: 'run', argv: ['murmur', 'key', 'check', 'FILE'], on: 'n2' }
  expect(formatStep(step)).toBe('Run `murmur key check FILE` on the host of n2.')
})

test('the purpose of a stop comes before the action, and its command after it', () => {
  const why = `to replace its disk, ${SAFE_STOP_CLAUSE}`
  expect(formatStep({ do: 'stop', node: 'n3', why })).toBe(
    `To replace its disk, stop n3, ${SAFE_STOP_CLAUSE}.`,
  )
})
