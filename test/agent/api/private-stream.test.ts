import { expect, test } from '@jest/globals'
import { PrivateStream } from '../../../src/agent/api/private-stream.ts'

/** Capital letters are private. */
function open(isAllowed: boolean) {
  const seen = { text: '', lookups: 0 }
  const lookup = Promise.resolve(isAllowed)
  const stream = new PrivateStream<string>({
    mayRead: () => (seen.lookups++ === 0 ? lookup : isAllowed),
    withhold: (item) => (/[A-Z]/.test(item) ? '*' : undefined),
    format: (item) => item,
    write: (text) => (seen.text += text),
  })
  const send = (...items: string[]): string => (seen.text += stream.pass(items))
  return { seen, lookup, send }
}

test('a stream without a private text causes no lookup', () => {
  const { seen, send } = open(false)
  expect([send('a', 'b'), send('c'), seen.lookups]).toEqual(['ab', 'abc', 0])
})

test.each([
  [true, 'abCdEfG'],
  [false, 'ab*d*f*'],
])('items keep their order around a lookup that gives %s', async (isAllowed, expected) => {
  const { lookup, send } = open(isAllowed)
  send('a')
  send('b', 'C')
  expect(send('d', 'E')).toBe('a')
  await lookup
  expect(send('f', 'G')).toBe(expected)
})
