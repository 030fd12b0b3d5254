/** Files of edges and of latencies give the same result however they were saved, or a refusal. */
import { describe, expect, test } from '@jest/globals'
import { parseGraph } from '../../../simulations/command/data-files/graph-nodes.ts'
import { parseLatencyMatrix } from '../../../simulations/command/data-files/latency-matrix.ts'
import { Random } from '../../../src/base/random.ts'

const listNumbers = (notes: readonly string[]): string =>
  notes.join().match(/\d+/g)?.join(' ') ?? ''

describe('a file of edges', () => {
  function read(text: string, given?: Parameters<typeof parseGraph>[1]): string {
    const { names, edges } = parseGraph(text, given)
    return `${names.join(' ')}: ${edges.map(([a, b]) => `${names[a]}~${names[b]}`).join(' ')}`
  }

  const FORMS: [head: string, write: (a: number, b: number) => string][] = [
    ['', (a, b) => `${a} ${b} {}`],
    ['', (a, b) => `${a} ${b} {'weight': 1.5, 'colour': '#f00; "red"'}`],
    ['', (a, b) => `${a} ${b} 1.5 # measured`],
    ['', (a, b) => `${a}.0,${b}.0,0.5`],
    ['', (a, b) => `${a.toExponential(18)} ${b.toExponential(18)}`],
    ['# Nodes: 9\n# FromNodeId\tToNodeId\n', (a, b) => `${a}\t${b}`],
    ['% sym unweighted\n', (a, b) => `  ${a}   ${b}  0.5 1700000000`],
    ['Source,Target,Type\n', (a, b) => `${a},${b},Undirected`],
    ['"","from","to"\n', (a, b) => `"99", "${a}", "${b}"`],
    ['sep=;\nwer;wen;wie oft\n;;\n', (a, b) => `${a};${b};0,5`],
    ['time,sender,receiver\n', (a, b) => `99,${a},${b}`],
    ['', (a, b) => `source,target\n${a},${b}`],
    ['caller callee\n', (a, b) => `"${a}" "${b}"`],
  ]

  test.each(FORMS.map(([head, write]) => [head + write(1, 2), head, write] as const))(
    'in the form %j has the IDs as its nodes, in any order',
    (_, head, write) => {
      for (let seed = 0; seed < 10; seed++) {
        const random = Random.from(seed)
        const pairs = Array.from(
          { length: 12 },
          () => [random.int(15), 15 + random.int(15)] as const,
        )
        const ids = [...new Set(pairs.flat())].sort((a, b) => a - b)
        const sorted = pairs.toSorted(([a, b], [c, d]) => a - c || b - d)
        const edges = new Set(sorted.map((pair) => pair.join('~')))
        const text = head + pairs.map((pair) => write(...pair)).join('\n')
        expect(read(text)).toBe(`${ids.join(' ')}: ${[...edges].join(' ')}`)
      }
    },
  )

  test.each<[string, Parameters<typeof parseGraph>[1], string]>([
    ['1 2\n2 3', 3, 'n1 n2 n3: n1~n2 n2~n3'],
    ['n1 n2\n2 3', 3, 'n1 n2 n3: n1~n2 n2~n3'],
    ['n1 n3', 3, 'n1 n2 n3: n1~n3'],
    ['1 2\n2 9', 3, '1 2 9: 1~2 2~9'],
    ['0 2', ['a', 'b', 'c'], 'a b c: a~c'],
    ['source target\n2 3', ['source', 'target', 'c'], 'source target c: source~target target~c'],
    ['hub 1\n1 2', undefined, '1 2 hub: 1~2 1~hub'],
    ['node1 node2\nnode3 node4', undefined, 'node1 node2 node3 node4: node1~node2 node3~node4'],
    ['graph b {}\nb c {}', undefined, 'b c graph: b~c b~graph'],
    [
      'who,whom,km\n"São Paulo, BR",New York,7',
      undefined,
      'New-York Sao-Paulo-BR: New-York~Sao-Paulo-BR',
    ],
    ['from,to\na b,a-b\n東京,大阪', undefined, 'node1 a-b node3 node4: node1~a-b node3~node4'],
    ['(0, 0) (0, 1) {}', undefined, '-0-0- -0-1-: -0-0-~-0-1-'],
    ['Jos\u00e9 Ann\nJose\u0301 Bob', undefined, 'Ann Bob Jose: Ann~Jose Bob~Jose'],
    ['a b\nc d', ['a', 'b', 'c', 'd'], 'a b c d: a~b c~d'],
    ['1 1\n2 3\n3 2', undefined, '1 2 3: 2~3'],
    ['1\t\t2\n2 \t3', undefined, '1 2 3: 1~2 2~3'],
    ['1 2\n2 3\n3 t', ['1', '2', '3', 't'], '1 2 3 t: 1~2 2~3 3~t'],
    ['1 2 {}\n2 3 {}\n3 Total {}', undefined, '1 2 3 Total: 1~2 2~3 3~Total'],
    ['a,b,1\nb,c,2\nc,d,inf', undefined, 'a b c d: a~b b~c c~d'],
    ['1 2 0,5', undefined, '1 2: 1~2'],
    ['1,2 # first\n2,3,,', undefined, '1 2 3: 1~2 2~3'],
    ['1.001E+03,2\n1001,３', undefined, '2 3 1001: 2~1001 3~1001'],
    ['a a\na b', undefined, 'a b: a~b'],
    ['H2 H₂\nH₂ x', undefined, 'H2 H- x: H2~H- H-~x'],
    ['from,to,tags\nAnn,Bob,work;sport', undefined, 'Ann Bob: Ann~Bob'],
    ['a b\nb sum\nb c', undefined, 'a b c sum: a~b b~c b~sum'],
  ])('%j with the nodes %j is %s', (text, given, expected) => {
    expect(read(text, given)).toBe(expected)
  })

  test.each<[string, RegExp]>([
    ['# nothing', /no edges/],
    ['source,target', /no edges/],
    ['1 1 0\n1 1 1\n0 1 1', /^line 1/],
    ['1 2 3 {}', /^line 1/],
    ['source,target\nLee, Ann,Bob', /^line 2/],
    ['1 2 3 4\n2 3\n3', /^line 2/],
    ['0 1 1\n1 0 0\n1 0 0', /^line 1/],
    [',a,b,c\na,0,2,3\nb,2,0,0\nc,3,0,0', /^line 1/],
    ['Ann Lee Bob {}', /^line 1/],
    ['Ann Lee Bob', /^line 1/],
    ['1 2\n2,3', /^line 2/],
    ['id,who,whom,day\n3,1,1\n1,Ann,Bob,Mon\n2,Bob,Cy,Tue', /^line 2/],
    ['{"links": [{"source": 0, "target": 1}]}', /JSON/],
    ['[[0, 1], [1, 2]]', /JSON/],
    ['1,2\n"3,4', /^line 2/],
    ['My graph\nsource,target\na,b', /^line 2/],
    ['person1,person2\nAnn,Bob\nBob,Cy', /^line 1/],
    ['Creator "x"\ngraph\n[\n  node [', /GML/],
    ['<?xml version="1.0"?>\n<graphml xmlns="x">', /GraphML/],
    ['strict graph G {\na -- b\n}', /DOT/],
    ['%%MatrixMarket matrix coordinate real\n3 3 2\n1 2 1\n2 3 1', /Matrix Market/],
  ])('%j is refused', (text, message) => {
    expect(() => read(text)).toThrow(message)
  })

  test.each<[string, number]>([
    ['source,target\nid,id\n1,2\n2,3', 2],
    ['source,target,length\nname,name,km\nAnn,Bob,1\nBob,Cy,2', 2],
    ['source target\n------ ------\nAnn Bob', 2],
    ['source,target,length\n1,2,5\nAll,,5', 3],
    ['source,target,length\n1,2,5\n2,,5', 3],
    ['1,2\n2,3\nSumme,5', 3],
    ['1 2\n2 3\n(2 rows)', 3],
    ['Ann,Bob\nBob,Cy\nTotal,2', 3],
    ['1,2\n2,NA\n3,NA\n3,4\n4,5', 2],
    ['(1, 2)\n(2, 3)', 1],
    ['a,b\n#N/A,b\nb,c', 2],
    ['a b\nb c\nsource target\nc d', 3],
    ['day,from,to\nMon,a,b\nsource,target,kind', 3],
    ['1,2\n#DIV/0!,3', 2],
  ])('%j is refused at line %d, which would add a node', (text, line) => {
    expect(() => read(text)).toThrow(new RegExp(`^line ${line} `))
  })

  test('is described by its nodes, edges and components, its columns and first edge, and what was dropped or renamed', () => {
    const describeFile = (text: string) => parseGraph(text, undefined).notes
    expect(listNumbers(describeFile('1 2\n2 3\n4 5\n6 7\n2 1'))).toBe('7 4 3 3 2 2 1 1 2 1 2')
    expect([describeFile('1 2').length, describeFile('1 2 0.5').length]).toEqual([2, 3])
    expect(describeFile('New York,Bonn\nBonn,Ulm').join()).toContain('New-York')
  })

  test('may have many words among its numbers', () => {
    const hex = Array.from({ length: 15 }, (_, i) => `${i.toString(16)} ${(i + 1).toString(16)}`)
    expect(parseGraph(hex.join('\n'), undefined).names).toHaveLength(16)
  })

  test('with gaps in its numbers is refused beside a count that would invent nodes', () => {
    expect(() => read('1 2\n2 9', 9)).toThrow(/\b3\b.*\b9\b/)
  })
})

describe('a matrix', () => {
  const DELAYS = [
    [undefined, 140.5, 150],
    [140.5, undefined, 5],
    [150, 5, undefined],
  ]
  const PLAIN = ',a,b,c\na,0,140.5,150\nb,140.5,0,5\nc,150,5,0\n'
  const NAMELESS = '0,140.5,150\n140.5,0,5\n150,5,0\n'

  test.each([
    [PLAIN, 'a b c'],
    [NAMELESS, 'site1 site2 site3'],
    ['0,140.5,150\n0,0,5\n0,0,0', 'site1 site2 site3'],
    ['NA,-,NA\n140.5,NA,-\n150,5,NA', 'site1 site2 site3'],
    ['from\\to,NA,b,c\nc,150,5,\nNA,,,\nb,140.5,,', 'NA b c'],
    [',0,1,2\n0,,140.5,150\n1,,,5\n2,,,', '0 1 2'],
    [',7,3,9\n7,0,140.5,150\n3,0,0,5\n9,0,0,0', '7 3 9'],
    ['a,b,c\n' + NAMELESS, 'a b c'],
    ['0,1,2\n' + NAMELESS, '0 1 2'],
    [',a,b,c\n0,0,140.5,150\n1,140.5,0,5\n2,150,5,0', 'a b c'],
    [',V1,V2,V3\n1,0,140.5,150\n2,140.5,0,5\n3,150,5,0', 'V1 V2 V3'],
    [PLAIN.slice(1), 'a b c'],
    [PLAIN.replace(/.*\n/, ''), 'a b c'],
    [PLAIN.replaceAll('a', '東京').replaceAll('b', '大阪'), 'site1 site2 c'],
  ])('%j has the sites %s, with any delimiter', (text, sites) => {
    const variants = [
      text,
      text.replaceAll(',', '\t'),
      text.replaceAll(',', '|'),
      text.replaceAll(',', ' ; ').replaceAll('.', ','),
      text.replaceAll(/(?<=.)$/gm, ','),
      text.replaceAll(/[^,\n]+/g, ' "$&"'),
      ...(/^,|,,|,$/m.test(text) ? [] : [text.replaceAll(',', '   ')]),
    ]
    for (const variant of variants) {
      const matrix = parseLatencyMatrix(variant)
      expect([variant, matrix.sites.join(' '), matrix.delays]).toEqual([variant, sites, DELAYS])
    }
  })

  test.each([
    '| ms | a | b | c |\n|---|---|---|---|\n| a | 0 | 140.5 | 150 |\n| b | 140.5 | 0 | 5 |\n| c | 150 | 5 | 0 |\n',
    '|  | a | b | c |\n| :-- | --: | --: | --: |\n| **a** | - | 140.5 | 150 |\n| **b** | | - | 5 |\n| **c** | | | - |',
    'ms | a | b | c\n--- | --- | --- | ---\na | 0 | 140.5 | 150\nb | 140.5 | 0 | 5\nc | 150 | 5 | 0',
  ])('is read from the Markdown table %j', (text) => {
    expect(parseLatencyMatrix(text)).toMatchObject({ sites: ['a', 'b', 'c'], delays: DELAYS })
  })

  test.each([
    ['0', '0', 0],
    ['0', '', 0],
    ['0', 'NA', undefined],
    ['', '', undefined],
  ])('with %j opposite %j has the delay %s', (own, opposite, expected) => {
    const { delays } = parseLatencyMatrix(`,a,b\na,3,${own}\nb,${opposite},0`)
    expect(delays).toEqual([
      [3, expected],
      [expected, undefined],
    ])
  })

  test.each([
    ['s', '0.25'],
    ['us', '250000'],
  ] as const)('in the unit %s is converted', (unit, time) => {
    expect(parseLatencyMatrix(`0,${time}\n0,0`, { unit }).delays[0]).toEqual([undefined, 250])
  })

  test('is refused if the named separator does not fit', () => {
    expect(() => parseLatencyMatrix(PLAIN, { separator: 'tab' })).toThrow(/^line 1 /)
  })

  test('with a site that is only a line and one that is only a column names both', () => {
    expect(() => parseLatencyMatrix(',a,Isle\na,0,1\nVale,1,0')).toThrow(/Vale.*Isle/)
  })

  test('is described by its sites, its missing cells, those filled, its links of 0 ms, and its delays', () => {
    const { notes } = parseLatencyMatrix(',a,b,c,d\na,,0,7,7\nb,0,,7,7\nc,7,NA,,\nd,0,7,,')
    expect(listNumbers(notes)).toBe('4 4 2 0 1 0 7 7')
  })

  test.each([
    [',110,38\n110,,85\n38,85,', 1],
    [',,\n110,,\n38,85,', 2],
    ['0,1,2\n1,0,7\n2,7,0', 1],
    ['0,140,150\n140,0,5', 1],
    [',a,b\na,0,1', 1],
    ['a,b,c\n0,1,30\n1,0,20', 2],
    [',a,b\n1,0,1\n0,1,0', 2],
    [',a,a\na,0,1\na,1,0', 1],
    [',a,b\na,0,1\na,1,0', 3],
    [',a,b\na,0\nb,1,0', 2],
    ['\ta\tb\na\t0\t1,250\nb\t7\t0', 2],
  ])('%j is refused with line %d', (text, line) => {
    expect(() => parseLatencyMatrix(text)).toThrow(new RegExp(`^line ${line} `))
  })
})
