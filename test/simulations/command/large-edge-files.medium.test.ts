/** The limit of nodes applies to the columns of nodes, and as soon as it is passed. */
import { expect, test } from '@jest/globals'
import { parseGraph } from '../../../simulations/command/data-files/graph-nodes.ts'
import { MAX_LIGHT_NODES } from '../../../simulations/scenarios/built-in/named.ts'

test('a file with too many nodes is refused at the line that passes the limit', () => {
  const last = MAX_LIGHT_NODES / 2
  const lines = Array.from({ length: last + 1 }, (_, i) => `${2 * i}\t${2 * i + 1}\n`)
  expect(() => parseGraph(`${lines.join('')}no edge at all`, undefined)).toThrow(
    new RegExp(`^line ${last + 1} .* ${MAX_LIGHT_NODES} `),
  )
})
