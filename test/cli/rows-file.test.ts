/**
 * Tests the parser for import files as spreadsheets, databases and scripts write them, and its
 * warnings.
 */
import { afterAll, describe, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { gzipSync } from 'node:zlib'
import type { FileOptions } from '../../src/features/kv/cli/rows/options.js'
import { openRowsFile } from '../../src/features/kv/cli/rows/rows-file.js'
import { FakeContext } from './fake-context.js'

const folder = mkdtempSync(join(tmpdir(), 'murmur-rows-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

interface ParsedFile {
  readonly rows: readonly (readonly [string, string])[]
  readonly size: number | undefined
  readonly notices: readonly string[]
}

async function parseFile(
  name: string,
  content: string | Uint8Array,
  options: FileOptions = {},
): Promise<ParsedFile> {
  const world = new FakeContext()
  world.cwd = folder
  if (name === '-') world.input = Readable.from([Buffer.from(content)])
  else writeFileSync(join(folder, name), content)
  const { rows, size, notices } = await openRowsFile(name, options, world)
  const all: [string, string][] = []
  for await (const some of rows) for (const { key, value } of some) all.push([key, value])
  return { rows: all, size, notices }
}

const utf16be = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()

const fruit = [
  ['apple', '0.80'],
  ['grüne Birne', '1.20'],
]

describe('import file formats', () => {
  test.each<[string, string, string | Uint8Array, FileOptions?]>([
    ['plain', 'a.csv', 'apple,0.80\ngrüne Birne,1.20\n'],
    ['a byte-order mark', 'a.csv', '\uFEFFapple,0.80\r\ngrüne Birne,1.20\r\n'],
    ['a byte-order mark and quotes', 'a.csv', '\uFEFF"apple","0.80"\r\n"grüne Birne","1.20"'],
    ['UTF-16, as "Unicode text"', 'a.csv', utf16be('apple\t0.80\ngrüne Birne\t1.20')],
    [
      'UTF-16 without a byte-order mark',
      'a.csv',
      Buffer.from('apple,0.80\ngrüne Birne,1.20', 'utf16le'),
    ],
    [
      'UTF-8, to which PowerShell added a line',
      'a.csv',
      Buffer.concat([Buffer.from('apple,0.80\n'), Buffer.from('grüne Birne,1.20\r\n', 'utf16le')]),
    ],
    ['CR alone', 'a.csv', 'apple,0.80\rgrüne Birne,1.20\r'],
    ['a semicolon', 'a.csv', 'apple;0.80\ngrüne Birne;1.20\n'],
    ['a tab', 'a.tsv', 'apple\t0.80\ngrüne Birne\t1.20\n'],
    ['a tab in a .csv', 'a.csv', 'apple\t0.80\ngrüne Birne\t1.20\n'],
    ['empty rows of a spreadsheet', 'a.csv', ',\napple,0.80\n,,\n\ngrüne Birne,1.20\n,\n'],
    ['empty columns of a spreadsheet', 'a.csv', 'apple,0.80,,\ngrüne Birne,1.20,,\n'],
    ['a line of blanks', 'a.csv', 'apple,0.80\n   \ngrüne Birne,1.20\n'],
    ['a line for Excel', 'a.csv', 'sep=|\napple|0.80\ngrüne Birne|1.20\n'],
    ['any delimiter', 'a.txt', 'apple|0.80\ngrüne Birne|1.20\n', { delimiter: '|' }],
    [
      'another encoding',
      'a.csv',
      Buffer.from('apple,0.80\ngrüne Birne,1.20\n', 'latin1'),
      { encoding: 'windows-1252' },
    ],
    [
      'the name of a column with a letter that Latin-1 lacks',
      'a.csv',
      Buffer.from('name,\x80\napple,0.80\ngrüne Birne,1.20\n', 'latin1'),
      { encoding: 'windows-1252', columns: 'name,€' },
    ],
    [
      'more columns and a header',
      'a.csv',
      'name,colour,price\napple,red,0.80\ngrüne Birne,"a, b",1.20\n',
      { columns: 'name,price' },
    ],
    [
      'a title above the header',
      'a.csv',
      'Prices of March\n\nprice,name\n0.80,apple\n1.20,grüne Birne\n',
      { columns: 'name,price' },
    ],
    [
      'columns by number',
      'a.csv',
      'name,colour,price\napple,red,0.80\ngrüne Birne,green,1.20\n',
      { columns: '1,3', header: true },
    ],
    [
      'columns in another order, beside empty ones',
      'a.csv',
      '0.80,apple,,\n1.20,grüne Birne,,\n',
      { columns: '2,1' },
    ],
    [
      'a first column without a name, as pandas writes it',
      'a.csv',
      ',price\napple,0.80\ngrüne Birne,1.20\n',
      { header: true },
    ],
    ['standard input', '-', 'apple,0.80\ngrüne Birne,1.20\n'],
  ])('parses the same rows from: %s', async (_, name, content, options = {}) => {
    const { rows, notices } = await parseFile(name, content, options)
    expect(rows).toEqual(fruit)
    expect(notices).toEqual([])
  })
})

describe('a value in an import file', () => {
  test.each([
    ['keeps its commas in quotes', 'a,"x, y"', 'x, y'],
    ['keeps its commas without quotes', 'a,x, y', 'x, y'],
    ['keeps its line ends', 'a,"x\r\ny"', 'x\ny'],
    ['keeps its quotes', 'a,"5"" pipe"', '5" pipe'],
    ['may begin with a stray quote', 'a,"x" y', '"x" y'],
    ['may hold a lone quote', 'a,5"', '5"'],
    ['stays as written if it spans several cells', 'a,"x, y",z', '"x, y",z'],
    ['may be missing', 'a', ''],
  ])('%s', async (_, line, value) => {
    const { rows } = await parseFile('value.csv', `${line}\nb,1\n`)
    expect(rows).toEqual([
      ['a', value],
      ['b', '1'],
    ])
  })

  test('with an unclosed quote does not swallow the following lines', async () => {
    const { rows } = await parseFile('stray.csv', 'a,"x\nb,1\nc,"y\n"d",2\n')
    expect(rows).toEqual([
      ['a', '"x'],
      ['b', '1'],
      ['c', '"y'],
      ['d', '2'],
    ])
  })
})

/** The rows that each database export below encodes. */
const exported = [
  ['1', 'plain'],
  ['2', 'a 3" pipe'],
  ['3', 'C:\\temp, "new"'],
  ['4', 'two\nlines\tand a tab'],
  ['5', ''],
]

describe('database exports', () => {
  test.each<[string, string, string, FileOptions?]>([
    [
      'Cassandra, COPY TO',
      'notes.csv',
      '1,plain\r\n2,a 3\\" pipe\r\n3,"C:\\\\temp, \\"new\\""\r\n4,two\\nlines\\tand a tab\r\n5,\r\n',
    ],
    [
      'Cassandra, all in quotes',
      'notes.csv',
      '"1","plain"\n"2","a 3\\" pipe"\n"3","C:\\\\temp, \\"new\\""\n"4","two\nlines\tand a tab"\n"5",""\n',
    ],
    [
      'PostgreSQL, COPY as text',
      'notes.tsv',
      '1\tplain\n2\ta 3" pipe\n3\tC:\\\\temp, "new"\n4\ttwo\\nlines\\tand a tab\n5\t\\N\n',
    ],
    [
      'PostgreSQL, as CSV',
      'notes.csv',
      '1,plain\n2,"a 3"" pipe"\n3,"C:\\temp, ""new"""\n4,"two\nlines\tand a tab"\n5,\n',
      { escapes: false },
    ],
    [
      'MySQL, INTO OUTFILE and mysqldump --tab',
      'notes.txt',
      '1\tplain\n2\ta 3" pipe\n3\tC:\\\\temp, "new"\n4\ttwo\\\nlines\\\tand a tab\n5\t\\N\n',
      { delimiter: 'tab' },
    ],
    [
      'MySQL, --batch',
      'notes.tsv',
      '1\tplain\n2\ta 3" pipe\n3\tC:\\\\temp, "new"\n4\ttwo\\nlines\\tand a tab\n5\t\n',
      { escapes: true },
    ],
  ])('are parsed to the original values: %s', async (_, name, content, options = {}) => {
    const { rows, notices } = await parseFile(name, content, options)
    expect(rows).toEqual(exported)
    const guess = expect.stringContaining('--no-escapes')
    expect(notices).toEqual(options.escapes === undefined ? [guess] : [])
  })

  test('are unescaped even if only the end of a long file reveals the escaping', async () => {
    const lines = Array.from({ length: 20_000 }, (_, i) => `key ${i},a\\\\b\n`)
    const { rows } = await parseFile('long.csv', `${lines.join('')}last,"5\\" long"\n`)
    expect([rows[0], rows.at(-1)]).toEqual([
      ['key 0', 'a\\b'],
      ['last', '5" long'],
    ])
  })

  test('keep ambiguous backslashes literally, with a warning', async () => {
    const { rows, notices } = await parseFile('open.csv', 'a1,"C:\\\\temp"\na2,x\n')
    expect(rows[0]).toEqual(['a1', 'C:\\\\temp'])
    expect(notices).toEqual([expect.stringContaining('--escapes')])
    expect((await parseFile('open.csv', 'a1,C:\\Users\na2,\\\\host\\share\n')).notices).toEqual([])
  })
})

describe('a file that is not a table', () => {
  test.each([
    ['.env', 'DB_HOST=localhost\nDB_PORT=5432\n', "--delimiter '='"],
    ['.env', '# where it runs\nDB_HOST=localhost\n', 'configuration or JSON'],
    ['shop.yaml', 'shop:\n  name: "corner"\n  open: true\n', 'configuration or JSON'],
    ['psql.txt', ' id | name\n----+------\n  1 | apple\n(1 row)\n', 'psql --csv'],
    ['mysql.txt', '+----+\n| id |\n+----+\n|  1 |\n+----+\n', 'psql --csv'],
    ['psql.out', '1|apple\n2|pear\n', "--delimiter '|'"],
    ['pipes.csv', '1|apple\n2|pear\n', "--delimiter '|'"],
  ])('gets a warning: %s with %j', async (name, content, expected) => {
    expect((await parseFile(name, content)).notices).toEqual([expect.stringContaining(expected)])
    expect((await parseFile(name, content, { delimiter: 'none' })).notices).toEqual([])
  })
})

describe('a word list', () => {
  test('uses the line number as the value of each word', async () => {
    const { rows, notices } = await parseFile('words.txt', 'apple \r\n\r\npear, green\r\n')
    expect(rows).toEqual([
      ['apple', '1'],
      ['pear, green', '3'],
    ])
    expect(notices).toEqual([])
  })

  test('gets a warning if it is JSON, but not for quoted words', async () => {
    const ring = { strategy: 'Simple', nodes: [{ name: 'n1', tokens: ['-42', '7'] }, null, 1.5] }
    for (const text of [JSON.stringify(ring, null, 2), '{"apple":1}\n{"pear":2}\n'])
      expect((await parseFile('ring.json', text)).notices).toEqual([
        expect.stringContaining('JSON'),
      ])
    expect((await parseFile('words.txt', '"apple"\n"pear"\n17\n')).notices).toEqual([])
  })

  test('gets a warning that suggests --delimiter if it looks like a table', async () => {
    const { rows, notices } = await parseFile('words.txt', 'apple\t1\npear\t2\n')
    expect(rows[0]).toEqual(['apple\t1', '1'])
    expect(notices).toEqual([expect.stringContaining('--delimiter tab')])
  })
})

describe('ambiguous import files', () => {
  test.each<[string, string, string, FileOptions]>([
    ['a header', 'name,price\napple,1\n', '--header', { header: false }],
    ['more columns than two', 'apple,5,1\npear,,2\n', '--columns', { columns: '1,2' }],
    [
      'a title',
      'Prices of March\nname,price\napple,1\n',
      'Use --header',
      { columns: 'name,price' },
    ],
    ['two delimiters', 'a;x,1\nc;y,2\n', "--delimiter ';'", { delimiter: ',' }],
    ['decimal commas', 'apple;0,80\npear;1,20\n', "--delimiter ','", { delimiter: ';' }],
  ])(
    'get a warning that names the deciding flag for %s',
    async (_, content, flag, explicitOptions) => {
      const open = await parseFile('open.csv', content)
      expect(open.notices).toEqual([expect.stringContaining(flag)])
      expect((await parseFile('open.csv', content, explicitOptions)).notices).toEqual([])
    },
  )

  test('--header skips a title line, and an empty file needs no columns', async () => {
    const titled = 'Prices of March,\n,\nname,price\napple,1\n'
    expect((await parseFile('open.csv', titled, { header: true })).rows).toEqual([['apple', '1']])
    expect((await parseFile('keys.csv', 'name\napple\n', { header: true })).rows).toEqual([
      ['apple', ''],
    ])
    expect((await parseFile('empty.csv', '', { columns: 'name,price' })).rows).toEqual([])
  })

  test('--columns by number refers to the header below a title line', async () => {
    const titled = 'Prices of March\nprice,name\n1,apple\n'
    const { rows } = await parseFile('open.csv', titled, { header: true, columns: '2,1' })
    expect(rows).toEqual([['apple', '1']])
  })

  test('warns about rows above the detected header', async () => {
    const names = 'name\nAlice\nBob\nSmith, John\nZoe\n'
    const { notices } = await parseFile('open.csv', names, { header: true })
    expect(notices).toEqual([expect.stringMatching(/line 4.* the 3 rows above.*--columns/)])
    const { rows } = await parseFile('open.csv', names, { header: true, columns: 'name' })
    expect(rows.map(([key]) => key)).toEqual(['Alice', 'Bob', 'Smith', 'Zoe'])
  })

  test.each<[string, FileOptions]>([
    ['name\napple,1\npear,2\n', {}],
    ['name,\napple,1\npear,2\n', {}],
    ['name\napple,1\npear,2\n', { columns: '1,2' }],
  ])('warns that a data row was taken as the header of %j with %j', async (content, options) => {
    const { notices } = await parseFile('open.csv', content, { header: true, ...options })
    expect(notices).toEqual([expect.stringMatching(/line 2.* the row above.*--columns NAME,2/)])
    const advised = await parseFile('open.csv', content, { header: true, columns: 'name,2' })
    expect([advised.rows.join(' '), advised.notices]).toEqual(['apple,1 pear,2', []])
  })

  test('does not warn about a sep= line above the header', async () => {
    const { notices } = await parseFile('open.csv', 'sep=;\nname;price\napple;1\n', {
      header: true,
    })
    expect(notices).toEqual([])
  })

  test('warns about trailing empty columns on standard input', async () => {
    const { rows, notices } = await parseFile('-', 'apple,1,,\npear,2,,\n')
    expect([rows[0], notices]).toEqual([['apple', '1,,'], [expect.stringContaining('--columns')]])
  })

  test.each<{ title: string; content: string; advised: FileOptions }>([
    { title: 'a padded title', content: 'Stock,\n,\nid,note\nk1,x\n', advised: { header: true } },
    { title: 'two titles', content: 'Stock\nMay\nid;note\nk1;x\n', advised: { header: true } },
    {
      title: 'a title with a date',
      content: 'Stock,2024-05-01,\nid,note,shelf\nk1,x,7\n',
      advised: { columns: 'id,note' },
    },
  ])('warns about a header below $title', async ({ content, advised }) => {
    const { notices } = await parseFile('stock.csv', content)
    const [flag] = Object.keys(advised)
    expect(notices).toContainEqual(expect.stringMatching(`"id", "note".* Use --${flag} `))
    expect((await parseFile('stock.csv', content, advised)).rows).toEqual([['k1', 'x']])
  })

  test('does not warn about a header if the first row resembles the second', async () => {
    expect((await parseFile('open.csv', 'key1,some\nkey2,words\n')).notices).toEqual([])
  })

  test('skips rows with an empty key, with a warning', async () => {
    const { rows, notices } = await parseFile('open.csv', 'apple,1\n,2\n\n,\npear,3\n')
    expect(rows.map(([key]) => key)).toEqual(['apple', 'pear'])
    expect(notices).toEqual([expect.stringContaining('empty key')])
  })

  test('warns about extra columns that appear only at the end of a long file', async () => {
    const lines = Array.from({ length: 20_000 }, (_, i) => `key ${i},${i}\n`)
    const { size, notices } = await parseFile('long.csv', `${lines.join('')}last,1,2\n`)
    expect(size).toBe(20_001)
    expect(notices).toEqual([expect.stringContaining('up to 3 columns')])
  })

  test('does not treat decimal commas as delimiters', async () => {
    const { rows } = await parseFile('prices.csv', 'Apfel;0,80\nBirne;1,20\n')
    expect(rows).toEqual([
      ['Apfel', '0,80'],
      ['Birne', '1,20'],
    ])
  })
})

describe('an unreadable import file', () => {
  const latin = Buffer.from(`${'apple,1\n'.repeat(50_000)}grün,2\n`, 'latin1')

  test.each<[string, string, string | Uint8Array, RegExp, FileOptions?]>([
    ['gzip-compressed', 'a.csv.gz', gzipSync('a,1\n'), /not a text file/],
    ['invalid UTF-8', 'a.csv', latin, /line 50001\b.*--encoding windows-1252/],
    ['a workbook', 'a.xlsx', Buffer.from('PK\x03\x04\xff\xfe', 'latin1'), /workbook.*CSV UTF-8/],
    [
      'no such column',
      'a.csv',
      'name,price\na,1\n',
      /did you mean price/,
      { columns: 'name,prize' },
    ],
    ['no such encoding', 'a.csv', 'a,1\n', /--encoding latin-one/, { encoding: 'latin-one' }],
    [
      'an invalid delimiter',
      'a.csv',
      'a,1\n',
      /--delimiter "::" .*tab or none/,
      { delimiter: '::' },
    ],
  ])(
    'is rejected before any row is returned: %s',
    async (_, name, content, expected, options = {}) => {
      await expect(parseFile(name, content, options)).rejects.toThrow(expected)
    },
  )

  test('is rejected if it is a directory or does not exist', async () => {
    const world = new FakeContext()
    await expect(openRowsFile(folder, {}, world)).rejects.toThrow(/is a directory/)
    await expect(openRowsFile('none.csv', {}, world)).rejects.toThrow(/not found: .*none\.csv/)
  })
})
