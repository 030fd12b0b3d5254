/** The sentence of a step: the whole command, quoted, with the case in which it is due and what it costs. */
import { expect, test } from '@jest/globals'
import { commandOf, say, sayAll, type AdvisedStep } from '../../src/base/advice.js'

const REPLACED: AdvisedStep = { do: 'replace', node: "n'3", rack: 'r 7', when: 'gone' }

test('a command is whole, and quoted so that a shell takes it', () => {
  expect(say(REPLACED)).toContain(
    "`murmur agent --replace 'n'\\''3' --join TOKEN --data-dir EMPTY-DIR --rack 'r 7'`",
  )
  expect(commandOf(REPLACED)).toContain("n'3")
})

test('a new agent gets seeds where there is no code, and the flags of the others', () => {
  const step = { ...REPLACED, seeds: ['a:1', 'b:2'], more: ['--kv'] } as const
  expect(commandOf(step)?.join(' ')).toBe(
    "murmur agent --replace n'3 --seeds a:1,b:2 --data-dir EMPTY-DIR --rack r 7 --kv",
  )
  expect(say(step)).not.toContain('TOKEN')
})

test('the case in which a step is due comes first, and what it costs last', () => {
  const removed: AdvisedStep = { do: 'run', argv: ['murmur', 'remove', 'n3'], loses: ['n3'] }
  expect(say(REPLACED)).toMatch(/^If the node is permanently lost, /)
  expect(say(removed)).toMatch(/^As a last resort, run `murmur remove n3`\. .* n3 .*\.$/)
  const all = sayAll([{ do: 'start', nodes: ['n10', 'n9'] }, removed])
  expect(all).toMatch(/^Start n9 and n10 again .*\. As a last resort, /)
})

test('a command of one host names that host', () => {
  const step: AdvisedStep = { do: 'run', argv: ['murmur', 'key', 'check', 'FILE'], on: 'n2' }
  expect(say(step)).toBe('Run `murmur key check FILE` on the host of n2.')
})
