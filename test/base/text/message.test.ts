import { expect, test } from '@jest/globals'
import { createMessageStyle } from '../../../src/agent/configuration/origins.ts'
import { OperatorError } from '../../../src/agent/failure.ts'
import { createAdvice, describeSteps } from '../../../src/base/text/advice.ts'
import {
  command,
  joinMessages,
  msg,
  remoteCommand,
  renderMessage,
  setting,
} from '../../../src/base/text/message.ts'
import { decodeAdviceSteps, encodeAdviceSteps } from '../../../src/base/text/advice-json.ts'
import { createCommandStyle } from '../../../src/cli/client/command-style.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const cliStyle = createCommandStyle(buildProgram(new FakeContext()), 'h:1')

test('a message keeps nested commands and settings as values', () => {
  const inner = msg`run ${command('remove', 'n 3')}`
  expect(msg`${setting('dataDir', '/x')}: ${inner} ${2} times`.parts).toEqual([
    { setting: 'dataDir', value: '/x' },
    ': run ',
    { command: ['remove', 'n 3'] },
    ' 2 times',
  ])
})

test('a message that is wrapped in the source is one line, but values keep their line breaks', () => {
  expect(
    msg`one
      two ${'a\n  b'}`.text,
  ).toBe('one two a\n  b')
})

test('joining messages skips the empty ones', () => {
  expect(joinMessages(['a', '', msg``, command('status')], '; ').text).toBe('a; `murmur status`')
})

test.each([
  [command('remove', "it's"), "`murmur remove 'it'\\''s' --api h:1`"],
  [remoteCommand('status'), '`murmur status`'],
  [command('agent --new'), '`murmur agent --new`'],
  [command('status --api', 'other:2'), '`murmur status --api other:2`'],
])('the CLI adds its --api only to commands for the same agent: %s', (message, expected) => {
  expect(renderMessage(message, cliStyle)).toBe(expected)
})

test.each([
  ['flag', '--data-dir /x'],
  ['program', '`dataDir: /x`'],
  [{ variable: 'MURMUR_DATA_DIR' }, 'MURMUR_DATA_DIR=/x'],
  [{ file: 'a.yaml' }, '`dataDir: /x` in a.yaml'],
] as const)('a setting is spelled as it was given: %j', (origin, expected) => {
  const style = createMessageStyle({ usual: 'flag', of: { dataDir: origin } })
  expect(renderMessage(setting('dataDir', '/x'), style)).toBe(expected)
})

test('text from a user that looks like a command or a flag is never rewritten', () => {
  const name = '`murmur status` --data-dir'
  expect(renderMessage(msg`${name}`, cliStyle)).toBe(name)
  expect(renderMessage(msg`${name}`, createMessageStyle({ usual: 'program', of: {} }))).toBe(name)
})

test('an error keeps the commands of its advice as values', () => {
  const error = new OperatorError('x', 'Failed.', msg`Run ${command('doctor')}.`)
  expect(error.next).toBe('Run `murmur doctor`.')
  expect(describeSteps(error.steps).parts).toContainEqual({ command: ['doctor'] })
})

test('steps sent to other agents carry only the fields that released agents accept', () => {
  const { steps } = createAdvice(msg`Run ${command('doctor')}.`)
  expect(decodeAdviceSteps(encodeAdviceSteps(steps))).toEqual([
    { do: 'mend', how: 'Run `murmur doctor`.' },
  ])
})
