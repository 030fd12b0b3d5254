/** Tests lists of values in `--compare` and `--protocols`. */
import { expect, test } from '@jest/globals'
import { selectVariants } from '../../../simulations/command/plan.ts'

const listNames = (text: string): string[] =>
  selectVariants(text, new Map(), '--protocols').map(({ name }) => name)

test.each([
  ['push,murmur', ['push', 'murmur']],
  [
    'phi-accrual:threshold=1,2.5,swim',
    ['phi-accrual:threshold=1', 'phi-accrual:threshold=2.5', 'swim'],
  ],
  ['murmur:tcpPing=true,false,pull', ['murmur:tcpPing=true', 'murmur:tcpPing=false', 'pull']],
  ['push:fanout=2,2', ['push:fanout=2']],
  [
    'swim:k=1,2,alpha=3,4',
    ['swim:k=1,alpha=3', 'swim:k=1,alpha=4', 'swim:k=2,alpha=3', 'swim:k=2,alpha=4'],
  ],
])('%s expands to one variant per combination', (text, names) => {
  expect(listNames(text)).toEqual(names)
})

test('variants of one curve differ only in the first listed setting', () => {
  const [, ...variants] = selectVariants('swim:alpha=3,k=1,2')
  expect(variants.map(({ swept }) => swept)).toEqual(
    ['1', '2'].map((value) => ({ family: 'swim:alpha=3', setting: 'k', value })),
  )
})

test.each([
  ['swim:k=2,lifegard', 'lifeguard'],
  ['push:fanout=1,0', 'fanout'],
  ['none', 'none'],
  [',', '--protocols'],
])('%s is rejected with an error that names %s', (text, name) => {
  expect(() => listNames(text)).toThrow(name)
})
