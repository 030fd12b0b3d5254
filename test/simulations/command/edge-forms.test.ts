/** A drawn graph, saved in a drawn ordinary form, is read as that graph or refused. */
import { expect, test } from '@jest/globals'
import * as v from 'valibot'
import { parse } from 'yaml'
import { gossipScenarioSchema } from '../../../simulations/command/scenario-schema.ts'
import { parseGraph } from '../../../simulations/command/data-files/graph-nodes.ts'
import type { EdgeFormat } from '../../../simulations/command/data-files/edge-readings.ts'
import { at } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'

type Edges = readonly (readonly [string, string])[]

const word = (i: number): string =>
  at('Ash Bay Cove Dale Elm Fen Glen Hill Isle Jura'.split(' '), i)
const SIMPLE_NAMES = [String, (i: number) => String(701 + 3 * i), word, (i: number) => `host-${i}`]
const OTHER_NAMES = [
  (i: number) => `Room ${i}`,
  (i: number) => `${word(i)} ${word(9 - i)}`,
  (i: number) => `${word(i)},+Norway${i}`,
  (i: number) => `${word(i)},+Viken,+Norway`,
  (i: number) => `${word(i)}, NO`,
  (i: number) => `O'${word(i)}`,
  (i: number) => `${word(i)};${i}`,
  (i: number) => `${word(i)};${word(9 - i)}`,
  (i: number) => `${word(i)}|${i}`,
]
const tuple = (i: number): string => `(${i % 3}, ${Math.floor(i / 3)})`

/** A path through the nodes with some chords, or a bipartite graph. */
function drawEdges(random: Random, name: (i: number) => string, isBipartite = false): Edges {
  const pairs = Array.from({ length: 12 }, (_, i) =>
    isBipartite ? [i % 5, 5 + random.int(5)] : [i % 10, (i + 1 + (i < 9 ? 0 : random.int(8))) % 10],
  )
  return pairs.map(([one = 0, other = 0]) => [name(one), name(other)])
}

function describeEdges(edges: Edges): string[] {
  return [...new Set(edges.map((ends) => ends.toSorted().join(' ~ ')))].sort()
}

function read(text: string, format?: EdgeFormat): string[] {
  const { labels, edges } = parseGraph(text, undefined, format)
  return describeEdges(edges.map(([one, other]) => [at(labels, one), at(labels, other)]))
}

const SEPARATORS = { whitespace: ' ', tab: '\t', comma: ',', semicolon: ';', bar: '|' } as const
const EXTRA_COLUMNS: [title: string, write: (row: number) => string][] = [
  ['id', (row) => String(row + 1)],
  ['time', (row) => String(1_600_000_000 + 20 * row)],
  ['day', (row) => `2020-01-${10 + row}`],
  ['count', (row) => String(1 + (row % 4))],
  ['length', (row) => String(0.5 + row)],
  ['kind', (row) => (row % 2 === 0 ? 'road' : 'rail')],
]

/** @param isBare whether the file has only spaces between its cells, and no titles or needless quotes */
function drawFile(random: Random, isBare: boolean) {
  const edges = drawEdges(
    random,
    random.pick([...SIMPLE_NAMES, ...OTHER_NAMES]),
    random.int(4) === 0,
  )
  const separator = isBare
    ? 'whitespace'
    : random.pick(['whitespace', 'tab', 'comma', 'semicolon', 'bar'] as const)
  const character = SEPARATORS[separator]
  const before = random.sample(EXTRA_COLUMNS, random.int(2))
  const after = random.sample(EXTRA_COLUMNS, random.int(3))
  const titles = isBare
    ? undefined
    : [undefined, ['source', 'target'], ['caller', 'callee']][random.int(3)]
  const quotesAll = !isBare && random.int(4) === 0
  const gap = character + (separator !== 'tab' && random.int(4) === 0 ? ' ' : '')
  const rows = edges.map((ends, row) => [
    ...before.map(([, write]) => write(row)),
    ...ends,
    ...after.map(([, write]) => write(row)),
  ])
  if (titles)
    rows.unshift([...before.map(([title]) => title), ...titles, ...after.map(([title]) => title)])
  const lines = rows.map((cells) =>
    cells.map((cell) => (quotesAll || cell.includes(character) ? `"${cell}"` : cell)).join(gap),
  )
  const columns = titles ?? [before.length + 1, before.length + 2]
  return { edges, text: lines.join('\n'), format: { separator, columns } }
}

/** Returns the number of files that were refused. */
function expectReadOrRefused(isBare: boolean): number {
  const misread: string[] = []
  let refused = 0
  for (let seed = 0; seed < 600; seed++) {
    const { edges, text, format } = drawFile(Random.from(seed), isBare)
    const expected = describeEdges(edges)
    expect([text, read(text, format)]).toEqual([text, expected])
    try {
      if (String(read(text)) !== String(expected)) misread.push(text.split('\n', 3).join('\n'))
    } catch (thrown) {
      expect(String(thrown)).toMatch(/^TypeError: line \d+ /)
      refused++
    }
  }
  expect(misread).toEqual([])
  return refused
}

test('a file is read as its graph or refused, and read once the scenario names its format', () => {
  expect(expectReadOrRefused(false)).toBeLessThan(300)
})

test('so is a file with only spaces between its cells, whose names may hold another separator', () => {
  expect(expectReadOrRefused(true)).toBeLessThan(600)
})

test.each([
  ['i,j,start,end', 0],
  ['user1,user2,from,to', 0],
  ['start,end,i,j', 2],
  ['start,end,source,target', 2],
  ['from,to,sender,receiver', 2],
])('under the titles %s, times never become the nodes', (head, first) => {
  const times = [
    (row: number) => String(1000 + 20 * row),
    (row: number) => `2020-01-${10 + row}`,
    (row: number) => `Mon ${row}:30`,
  ]
  for (const [seed, name] of SIMPLE_NAMES.entries())
    for (const time of times) {
      const edges = drawEdges(Random.from(seed), name)
      const rows = edges.map((ends, row) => [time(row), time(row + 2)].toSpliced(first, 0, ...ends))
      const text = [head, ...rows].join('\n')
      const expected = describeEdges(edges)
      expect(read(text, { columns: [first + 1, first + 2] })).toEqual(expected)
      if (head.includes('source')) expect(read(text)).toEqual(expected)
      else expect(() => read(text)).toThrow(`columns: [${first + 1}, ${first + 2}]`)
    }
})

test.each([
  ['from,to,lanes,speed', (a: string, b: string, i: number) => `${a},${b},${1 + (i % 3)},50`],
  ['start,end,lanes,kind', (a: string, b: string, i: number) => `${a},${b},${1 + (i % 3)},road`],
  ['id,time,from,to', (a: string, b: string, i: number) => `${i},${1000 + i},${a},${b}`],
])('under the titles %s, addresses and numbers that often fall are nodes', (head, write) => {
  for (const name of [String, (i: number) => `10.0.0.${i}`]) {
    const edges = drawEdges(Random.from(1), name).map(([a, b], i) =>
      i % 2 === 0 ? ([a, b] as const) : ([b, a] as const),
    )
    const lines = edges.map(([a, b], i) => write(a, b, i))
    expect(read([head, ...lines].join('\n'))).toEqual(describeEdges(edges))
  }
})

test.each([
  ['', (row: number) => 10 * row + 20],
  [' if some have no end', (row: number) => (row % 2 === 1 ? '' : 10 * row + 20)],
  [' if some end at -1', (row: number) => (row % 2 === 0 ? -1 : 10 * row + 20)],
  [' if one is reversed', (row: number) => (row === 5 ? 10 : 10 * row + 20)],
])('intervals before two unlike columns do not become the nodes%s', (_, end) => {
  const lines = Array.from({ length: 10 }, (_, i) => `${10 * i},${end(i)},${word(i)},${i % 3}`)
  expect(() => read(['start,end,user,item', ...lines].join('\n'))).toThrow('columns: [3, 4]')
})

test.each([
  ['from,to,source', 'survey', SIMPLE_NAMES],
  ['from,to,target', 'sales', SIMPLE_NAMES],
  ['start,end,v', '50', SIMPLE_NAMES],
  ['from,to,source,target', 'eth0,eth1', [word]],
])('under the titles %s, the first two columns are the nodes', (head, more, names) => {
  for (const name of names) {
    const edges = drawEdges(Random.from(1), name)
    const lines = edges.map((ends) => `${ends.join()},${more}`)
    expect(read([head, ...lines].join('\n'))).toEqual(describeEdges(edges))
  }
})

test.each(['from,to,source,target', 'from,to,u,v'])(
  'under the titles %s, numbers in the first two columns never give way silently',
  (head) => {
    const edges = drawEdges(Random.from(1), String)
    const toText = (rows: readonly (readonly string[])[]) =>
      [head, ...rows.map((ends, row) => `${ends.join()},${100 + row},${200 + row}`)].join('\n')
    const rising = edges.map((ends) => ends.toSorted((a, b) => Number(a) - Number(b)))
    expect(() => read(toText(rising))).toThrow('columns: [1, 2]')
    expect(read(toText(rising.map((ends) => ends.toReversed())))).toEqual(describeEdges(edges))
  },
)

test('lists of neighbours that a spreadsheet has padded with empty cells are refused', () => {
  const rows = [
    [0, 1],
    [1, 2, 3],
    [2, 3, 4, 5],
    [3, 4],
    [4, 0, 5],
  ]
  for (const name of SIMPLE_NAMES)
    for (const first of rows.keys()) {
      const lines = [...rows.slice(first), ...rows.slice(0, first)].map(
        (row) => row.map(name).join() + ','.repeat(4 - row.length),
      )
      expect(() => read(lines.join('\n'))).toThrow(/^line \d/)
    }
})

test('a first line that counts the nodes and edges is refused, and no other', () => {
  for (let seed = 0; seed < 60; seed++) {
    const edges = drawEdges(Random.from(seed), (i) => String(i + (seed % 2))).slice(
      0,
      9 + (seed % 4),
    )
    const lines = edges.map((ends) => ends.join(' ')).join('\n')
    const counts = `${10 + 3 * (seed % 4)} ${edges.length}`
    expect(() => read(`${counts}\n${lines}`)).toThrow(/^line 1 /)
    for (const head of ['', `# ${counts}\n`])
      expect(read(head + lines)).toEqual(describeEdges(edges))
    expect(read(`source target\n${counts}\n${lines}`)).toContain(
      counts.split(' ').sort().join(' ~ '),
    )
  }
  expect(read('0 3\n3 1\n1 2\n2 4')).toHaveLength(4)
})

const csv = (cell: string): string => (cell.includes(',') ? `"${cell}"` : cell)
const r = (cell: string): string => (/^\d+$/.test(cell) ? cell : `"${cell}"`)
const ALL_NAMES = [...SIMPLE_NAMES, ...OTHER_NAMES]

test.each<[string, typeof ALL_NAMES, string, (a: string, b: string, row: number) => string]>([
  ['write_edgelist', [...SIMPLE_NAMES, tuple], '', (a, b) => `${a} ${b} {}`],
  [
    'write_edgelist with data',
    [...SIMPLE_NAMES, tuple],
    '',
    (a, b, i) => `${a} ${b} {'weight': ${i}, 'x': 'y'}`,
  ],
  ['write_edgelist without data', [...SIMPLE_NAMES, tuple], '', (a, b) => `${a} ${b}`],
  ['write_weighted_edgelist', SIMPLE_NAMES, '', (a, b, i) => `${a} ${b} ${i}.0`],
  ['SNAP', [String], '# Nodes: 10\n# FromNodeId\tToNodeId\n', (a, b) => `${a}\t${b}`],
  ['SNAP with signs', [String], '# FromNodeId\tToNodeId\tSign\n', (a, b) => `${a}\t${b}\t1`],
  ['to_csv', ALL_NAMES, ',left,right\n', (a, b, i) => `${i},${csv(a)},${csv(b)}`],
  ['to_csv without titles', ALL_NAMES, ',0,1\n', (a, b, i) => `${i},${csv(a)},${csv(b)}`],
  ['to_csv with weights', ALL_NAMES, ',a,b,weight\n', (a, b, i) => `${i},${csv(a)},${csv(b)},${i}`],
  ['write.csv', ALL_NAMES, '"","V1","V2"\n', (a, b, i) => `"${i + 1}",${r(a)},${r(b)}`],
  ['write.table', ALL_NAMES, '"V1" "V2"\n', (a, b, i) => `"${i + 1}" ${r(a)} ${r(b)}`],
  ['igraph', ALL_NAMES, 'from,to\n', (a, b) => `${csv(a)},${csv(b)}`],
  ['igraph with a time', SIMPLE_NAMES, 'from,to,time\n', (a, b, i) => `${a},${b},${i}`],
  ['tidygraph', SIMPLE_NAMES, 'id,from,to,length\n', (a, b, i) => `${i},${a},${b},${i}.5`],
  [
    'autonomous systems',
    [(i) => `AS${7000 + i}`],
    'from,to,in,out\n',
    (a, b, i) => `${a},${b},${i},9`,
  ],
  [
    'a road map with lengths',
    [String],
    'start,end,km,kind\n',
    (a, b, i) => `${a},${b},${i}.5,road`,
  ],
  ['a road map', [word], 'start,end,lanes,speed\n', (a, b, i) => `${a},${b},${i},${50 + i}`],
  [
    'a table that lacks a weight',
    ALL_NAMES,
    '',
    (a, b, i) => `${csv(a)},${csv(b)},${i === 3 ? '' : 0.5}`,
  ],
  [
    'a table that lacks its first weight',
    SIMPLE_NAMES,
    '',
    (a, b, i) => `${a},${b},${i === 0 ? '' : 0.5}`,
  ],
  [
    'a table with some trailing commas',
    SIMPLE_NAMES,
    '',
    (a, b, i) => `${a},${b}${i % 2 ? ',' : ''}`,
  ],
  ['CAIDA', [String], '# source: topology\n', (a, b, i) => `${a}|${b}|${-(i % 2)}`],
  ['a spreadsheet', OTHER_NAMES.slice(0, 5), '', (a, b) => `${a}\t${b}`],
  ['an editor that aligns with tabs', SIMPLE_NAMES, '', (a, b) => `${a}\t\t${b}`],
  ['an editor that indents with a tab', SIMPLE_NAMES, '', (a, b) => `\t${a}\t${b}`],
  ['a German spreadsheet', [String, word], '', (a, b) => `${a};${b};0,5`],
])('what %s writes is read', (_, names, head, write) => {
  for (const [seed, name] of names.entries()) {
    const edges = drawEdges(Random.from(seed), name)
    const text = head + edges.map(([a, b], row) => write(a, b, row)).join('\n')
    expect([text, read(text)]).toEqual([text, describeEdges(edges)])
  }
})

test.each([
  '20 1 2\n40 2 3',
  'user,item,start,end\nAnn,7,100,120\nBob,7,130,150',
  '1 2 1 1700000000\n2 3 1 1700000020',
  'Room 1\t5\nRoom 2\t6',
  'road Ash;0 Hill;7\nroad Ash;0 Glen;6',
  '1 Ash;2 Bay;1\n2 Bay;1 Ash;2',
  'Ash,+NO1 Bay,+NO2 7\nAsh,+NO1 Cove,+NO3 5\nBay,+NO2 Cove,+NO3 4',
])('the refusal of %j offers a line for each reading, which reads the file', (text) => {
  let message = ''
  try {
    read(text)
  } catch (thrown) {
    message = String(thrown)
  }
  const graphs = [...message.matchAll(/"([^"]*columns[^"]*)"/g)].map(([, line]) => {
    const { graph } = v.parse(
      gossipScenarioSchema,
      parse(`graph: { kind: edges, file: x, ${line} }`),
    )
    return String(read(text, graph?.kind === 'edges' ? graph : {}))
  })
  expect(new Set(graphs).size).toBeGreaterThan(1)
})

// In quadratic time, each would take minutes.
test.each(['{"a": 1}, ', ' {', '1', ' ', ' #"', '(,'])(
  'a long line of %j is read or refused',
  (part) => {
    const text = `1 1${part.repeat(300_000 / part.length)}x"\n`
    expect(() => read(`${text}1`)).toThrow(/^line /)
  },
)
