/** Tests the reader of import files as spreadsheets, databases and scripts write them. */
import { afterAll, describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { gzipSync } from 'node:zlib'
import { createLineReport } from '../../../../src/features/kv/cli/rows/line-counts.ts'
import type { FileOptions } from '../../../../src/features/kv/cli/rows/options.ts'
import { InputRefusal, type RefusalReason } from '../../../../src/features/kv/cli/rows/refusal.ts'
import { openRowsFile } from '../../../../src/features/kv/cli/rows/rows-file.ts'
import { FakeContext } from '../../../cli/fake-context.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-rows-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** @param chunkBytes how many bytes of a pipe arrive at a time */
function open(name: string, content: string | Uint8Array, options: FileOptions, chunkBytes = 9999) {
  const context = new FakeContext()
  context.cwd = folder
  const bytes = Buffer.from(content)
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, i) =>
    bytes.subarray(i * chunkBytes, (i + 1) * chunkBytes),
  )
  if (name === '-') context.input = Readable.from(chunks)
  else writeFileSync(join(folder, name), content)
  return openRowsFile(name, options, context)
}

async function parseFile(
  name: string,
  content: string | Uint8Array,
  options: FileOptions = {},
  chunkBytes?: number,
) {
  const file = await open(name, content, options, chunkBytes)
  const rows: [string, string][] = []
  for await (const batch of file.rows) for (const { key, value } of batch) rows.push([key, value])
  return { rows, lateRefusal: file.lateRefusal }
}

const utf16be = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()

const FRUIT_ROWS = [
  ['apple', '0.80'],
  ['grüne Birne', '1.20'],
]

describe('import file formats', () => {
  test.each<{ format: string; name: string; content: string | Uint8Array; options?: FileOptions }>([
    { format: 'plain', name: 'a.csv', content: 'apple,0.80\ngrüne Birne,1.20\n' },
    {
      format: 'a byte-order mark',
      name: 'a.csv',
      content: '\uFEFFapple,0.80\r\ngrüne Birne,1.20\r\n',
    },
    {
      format: 'a byte-order mark and quotes',
      name: 'a.csv',
      content: '\uFEFF"apple","0.80"\r\n"grüne Birne","1.20"',
    },
    {
      format: 'UTF-16, as "Unicode text"',
      name: 'a.csv',
      content: utf16be('apple\t0.80\ngrüne Birne\t1.20'),
    },
    {
      format: 'UTF-16 without a byte-order mark',
      name: 'a.csv',
      content: Buffer.from('apple,0.80\ngrüne Birne,1.20', 'utf16le'),
      options: { encoding: 'utf-16le' },
    },
    {
      format: 'two files joined',
      name: 'a.csv',
      content: '\uFEFFapple,0.80\n\uFEFFgrüne Birne,1.20',
    },
    {
      format: 'two files joined, each with its header',
      name: '-',
      content: 'name,price\napple,0.80\n"name","price"\ngrüne Birne,1.20\n',
      options: { header: true },
    },
    {
      format: 'columns of NULL',
      name: 'a.tsv',
      content: 'apple\t0.80\t\\N\ngrüne Birne\t1.20\t\\N\n',
      options: { escapes: true },
    },
    { format: 'mixed line ends', name: 'a.csv', content: '\r\napple,0.80\rgrüne Birne,1.20\n' },
    { format: 'CR alone', name: 'a.csv', content: 'apple,0.80\rgrüne Birne,1.20\r' },
    { format: 'a semicolon', name: 'a.csv', content: 'apple;0.80\ngrüne Birne;1.20\n' },
    { format: 'a tab', name: 'a.tsv', content: 'apple\t0.80\ngrüne Birne\t1.20\n' },
    { format: 'a tab in a .csv', name: 'a.csv', content: 'apple\t0.80\ngrüne Birne\t1.20\n' },
    {
      format: 'empty rows of a spreadsheet',
      name: 'a.csv',
      content: ',\napple,0.80\n,,\n\ngrüne Birne,1.20\n,\n',
    },
    {
      format: 'empty columns of a spreadsheet',
      name: 'a.csv',
      content: 'apple,0.80,,\ngrüne Birne,1.20,,\n',
    },
    { format: 'a line of blanks', name: 'a.csv', content: 'apple,0.80\n   \ngrüne Birne,1.20\n' },
    { format: 'a line for Excel', name: 'a.csv', content: 'sep=|\napple|0.80\ngrüne Birne|1.20\n' },
    {
      format: 'any delimiter',
      name: 'a.txt',
      content: 'apple|0.80\ngrüne Birne|1.20\n',
      options: { delimiter: '|' },
    },
    {
      format: 'another encoding',
      name: 'a.csv',
      content: Buffer.from('apple,0.80\ngrüne Birne,1.20\n', 'latin1'),
      options: { encoding: 'windows-1252' },
    },
    {
      format: 'the name of a column with a letter that Latin-1 lacks',
      name: 'a.csv',
      content: Buffer.from('name,\x80\napple,0.80\ngrüne Birne,1.20\n', 'latin1'),
      options: { encoding: 'windows-1252', columns: 'name,€' },
    },
    {
      format: 'more columns and a header',
      name: 'a.csv',
      content: 'name,colour,price\napple,red,0.80\ngrüne Birne,"a, b",1.20\n',
      options: { columns: 'name,price' },
    },
    {
      format: 'a title above the header',
      name: 'a.csv',
      content: 'Prices of March\n\nprice,name\n0.80,apple\n1.20,grüne Birne\n',
      options: { columns: 'name,price' },
    },
    {
      format: 'a header in another case, below a title',
      name: 'a.csv',
      content: 'Prices of March\nPrice,ID\n0.80,apple\n1.20,grüne Birne\n',
      options: { columns: 'id,price' },
    },
    {
      format: 'two column names that differ only in case',
      name: 'a.csv',
      content: 'ID,id,price\n1,apple,0.80\n2,grüne Birne,1.20\n',
      options: { columns: 'id,price' },
    },
    {
      format: 'columns by number',
      name: 'a.csv',
      content: 'name,colour,price\napple,red,0.80\ngrüne Birne,green,1.20\n',
      options: { columns: '1,3', header: true },
    },
    {
      format: 'columns in another order, beside empty ones',
      name: 'a.csv',
      content: '0.80,apple,,\n1.20,grüne Birne,,\n',
      options: { columns: '2,1' },
    },
    {
      format: 'a first column without a name, as pandas writes it',
      name: 'a.csv',
      content: ',price\napple,0.80\ngrüne Birne,1.20\n',
      options: { header: true },
    },
    { format: 'standard input', name: '-', content: 'apple,0.80\ngrüne Birne,1.20\n' },
  ])('parses the same rows from: $format', async ({ name, content, options = {} }) => {
    expect((await parseFile(name, content, options)).rows).toEqual(FRUIT_ROWS)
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
    ['may have a quote after a comma', 'a,["x,"]', '["x,"]'],
    ['may span lines in a later cell', 'a,x,"y\nz"', 'x,"y\nz"'],
    ['may be missing', 'a', ''],
    ['keeps a last empty cell', 'a,x,', 'x,'],
    ['keeps a CR in quotes', 'a,"x\ry"', 'x\ry'],
    ['keeps its backslashes', 'a,C:\\new\\\\x', 'C:\\new\\\\x'],
    ['may be JSON', 'a,{"b":"say \\"hi\\"","c":["","d"]}', '{"b":"say \\"hi\\"","c":["","d"]}'],
  ])('%s', async (_, line, value) => {
    const { rows } = await parseFile('value.csv', `${line}\nb,1\n`, { header: false })
    expect(rows).toEqual([
      ['a', value],
      ['b', '1'],
    ])
  })
})

/** The rows that each database export below encodes. */
const EXPORTED_ROWS = [
  ['1', 'plain'],
  ['2', 'a 3" pipe'],
  ['3', 'C:\\temp, "new"'],
  ['4', 'two\nlines\tand a tab'],
  ['5', ''],
]

describe('database exports', () => {
  test.each<{ exporter: string; name: string; content: string; options?: FileOptions }>([
    {
      exporter: 'Cassandra, COPY TO',
      name: 'notes.csv',
      content:
        '1,plain\r\n2,a 3\\" pipe\r\n3,"C:\\\\temp, \\"new\\""\r\n4,two\\nlines\\tand a tab\r\n5,\r\n',
    },
    {
      exporter: 'Cassandra, all in quotes',
      name: 'notes.csv',
      content:
        '"1","plain"\n"2","a 3\\" pipe"\n"3","C:\\\\temp, \\"new\\""\n"4","two\nlines\tand a tab"\n"5",""\n',
    },
    {
      exporter: 'PostgreSQL, COPY as text',
      name: 'notes.tsv',
      content: '1\tplain\n2\ta 3" pipe\n3\tC:\\\\temp, "new"\n4\ttwo\\nlines\\tand a tab\n5\t\\N\n',
    },
    {
      exporter: 'PostgreSQL, as CSV',
      name: 'notes.csv',
      content: '1,plain\n2,"a 3"" pipe"\n3,"C:\\temp, ""new"""\n4,"two\nlines\tand a tab"\n5,\n',
      options: { escapes: false },
    },
    {
      exporter: 'MySQL, INTO OUTFILE and mysqldump --tab',
      name: 'notes.txt',
      content:
        '1\tplain\n2\ta 3" pipe\n3\tC:\\\\temp, "new"\n4\ttwo\\\nlines\\\tand a tab\n5\t\\N\n',
      options: { delimiter: 'tab', escapes: true },
    },
    {
      exporter: 'MySQL, --batch',
      name: 'notes.tsv',
      content: '1\tplain\n2\ta 3" pipe\n3\tC:\\\\temp, "new"\n4\ttwo\\nlines\\tand a tab\n5\t\n',
      options: { escapes: true },
    },
  ])('are parsed to the original values: $exporter', async ({ name, content, options }) => {
    expect((await parseFile(name, content, options ?? { escapes: true })).rows).toEqual(
      EXPORTED_ROWS,
    )
    if (options === undefined) await expect(open(name, content, {})).rejects.toThrow('--escapes')
  })
})

test.each<[string, string, string, FileOptions, string[]]>([
  ['a word list', 'a.txt', 'apple \r\n\r\npear, green\r\n', {}, ['apple=1', 'pear, green=3']],
  ['a list with commas', 'a.txt', 'a,b\nc,d\n', {}, ['a,b=1', 'c,d=2']],
  ['a piped list', '-', 'a\nb,c\n"d\n', {}, ['a=1', 'b,c=2', '"d=3']],
  ['keys in brackets', '-', '[1]\n{a}\n17\n', {}, ['[1]=1', '{a}=2', '17=3']],
  ['one number', '-', '17\n', {}, ['17=1']],
  ['words above words', '-', 'alice,admin\nbob,editor\n', {}, ['alice=admin', 'bob=editor']],
  ['numbered keys', 'a.csv', 'key1,some\nkey2,2\n', {}, ['key1=some', 'key2=2']],
  ['decimal commas', '-', 'Apfel;0,80\nBirne;1,20\n', {}, ['Apfel=0,80', 'Birne=1,20']],
  ['quoted semicolons', '-', 'a,"x; y"\nb,"z; y"\n', {}, ['a=x; y', 'b=z; y']],
  ['JSON values', 'a.tsv', 'a\t[1,2]\nb\t[3,4]\n', {}, ['a=[1,2]', 'b=[3,4]']],
  ['empty keys', 'a.csv', 'apple,1\n,2\n\n,\npear,3\n', {}, ['apple=1', 'pear=3']],
  ['a padded title', 'a.csv', 'Stock,\n,\nfruit,note\na,x\n', { header: true }, ['a=x']],
  ['two titles', 'a.csv', 'Stock\nMay\nid;note\nk1;x\n', { header: true }, ['k1=x']],
  ['a title with commas', '-', 'Stock, May\nid;note\nk;x, y\n', { columns: 'id,note' }, ['k=x, y']],
  [
    'numbers below a title',
    'a.csv',
    'T\nprice,name\n1,a\n',
    { header: true, columns: '2,1' },
    ['a=1'],
  ],
  ['a header below sep=', 'a.csv', 'sep=;\nname;price\na;1\n', { header: true }, ['a=1']],
  ['a comma in one value', 'a.csv', 'who,says\na,x, y\nb,7\n', { header: true }, ['a=x, y', 'b=7']],
  ['one column', 'a.csv', 'name\napple\n', { header: true }, ['apple=']],
  ['a word that is the header', 'a.txt', 'word\nword\n', { header: true }, ['word=2']],
  ['a first value that is a word', 'a.csv', 'k,n\na,NA\nb,1\n', { header: true }, ['a=NA', 'b=1']],
  ['a space before one value', 'a.csv', 'a, 1\nb,10\n', {}, ['a= 1', 'b=10']],
  ['keys with bars', 'a.txt', 'a|b\nc|d\n', {}, ['a|b=1', 'c|d=2']],
  ['an underlined title', 'a.csv', 'T\n---\nid,n\na,1\n', { columns: 'id,n' }, ['a=1']],
  ['a quote before a column', 'a.csv', 'a,5" x,"y,z"\n', { columns: '1,3' }, ['a=y,z']],
  ['padding beyond the header', 'a.csv', 'id,n\na,1,,\n', { columns: 'id,n' }, ['a=1']],
  ['padding in some rows', 'a.csv', 'id,n\na,1,\nb,2\n', { columns: 'id,n' }, ['a=1', 'b=2']],
  ['a wide blank line', 'a.csv', 'id,n,m\na,1,\n,,,,\n', { columns: 'id,n' }, ['a=1']],
  ['a column without a name', 'a.csv', 'id,n,\na,1,note\n', { columns: 'id,n' }, ['a=1']],
  ['keys in base64', 'a.txt', 'YQ==\nYWI=\n', {}, ['YQ===1', 'YWI==2']],
  ['keys in base64 in a table', '-', 'YWI=,1\nYWM=,2\n', {}, ['YWI==1', 'YWM==2']],
  ['keys in base64 before tabs', '-', 'YWI=\t1\nYWM=\t2\n', {}, ['YWI==1', 'YWM==2']],
  ['keys in base64 before spaces', 'a.txt', 'YWI= \nYWM= \n', {}, ['YWI==1', 'YWM==2']],
  ['URLs', 'a.txt', 'http://a/?b=1\n/c?d=2\n', {}, ['http://a/?b=1=1', '/c?d=2=2']],
  ['URLs without a query', 'a.txt', 'http://a/b=c\n', {}, ['http://a/b=c=1']],
  ['partitions', 'a.txt', 'dt=1/a\ndt=2/a\n', {}, ['dt=1/a=1', 'dt=2/a=2']],
  ['keys with = in a table', 'a.csv', 'size=m,1\nfit=slim,2\n', {}, ['size=m=1', 'fit=slim=2']],
  ['nothing', 'a.csv', '', { columns: 'name,price' }, []],
])('is not ambiguous: %s', async (_, name, content, options, expected) => {
  const { rows } = await parseFile(name, content, options)
  expect(rows.map((row) => row.join('='))).toEqual(expected)
})

/** Rows that are longer than the head from which the format is chosen. */
const createFiller = (end = ''): string =>
  Array.from({ length: 700 }, (_, i) => `k${i},${'x'.repeat(99)}${end}\n`).join('')

describe('ambiguous input', () => {
  const none = { delimiter: 'none' }
  const comma = { delimiter: ',' }
  const equals = { delimiter: '=', header: false }
  const data = { header: false }
  const header = { header: true }

  test.each<[RefusalReason, number, string, string, FileOptions, FileOptions]>([
    ['json', 1, '-', '{"key":"a","value":1}\n{"key":"b","value":2}\n', {}, none],
    ['json', 1, 'a.txt', '{"a":1,"b":2}', {}, none],
    ['json', 2, 'a.csv', '\n[\n  {\n    "key": "a"\n  }\n]\n', {}, none],
    ['json', 1, '-', '[1,2]\n[3,4]\n', {}, none],
    ['header', 1, 'a.csv', 'fruit,price\napple,1\n', {}, data],
    ['header', 1, '-', 'key,value\napple,red\n', {}, header],
    ['header', 1, 'a.csv', ',price\napple,1\n', {}, header],
    ['header', 2, 'a.csv', 'Prices of March\nname,price\napple,1\n', {}, header],
    ['header', 2, 'a.csv', 'Stock,2024-05-01,\nid,a,b\nk,x,7\n', header, { columns: 'id,a' }],
    ['header', 1, 'a.csv', 'Prices\napple,1\npear,2\n', {}, data],
    ['header', 3, 'a.csv', 'Prices\n\napple,1\npear,2\n', header, data],
    ['header', 3, 'a.csv', 'name\nAlice\nSmith, John\nZoe\n', header, { ...header, ...none }],
    ['columns', 3, 'a.csv', 'name\nAlice\nSmith, John\n', { columns: 'name' }, none],
    ['columns', 3, 'a.csv', 'id,n,m\na,1,5\nb, x,3,7\n', { columns: 'id,n' }, header],
    ['columns', 3, 'a.csv', 'id,n,m,note\na,x,5,\nb,y,z,7,\n', { columns: 'id,m' }, header],
    ['columns', 3, '-', 'id,n\na,1\nn,id,m\n5,b,7\n', { ...header, columns: '1,2' }, data],
    ['delimiter', 1, '.env', '# The shop\nHOST=db\nUSER=\nexport PORT=80\n', {}, none],
    ['delimiter', 1, 'a.properties', 'db.host = db\nlog-level = info\n', {}, equals],
    ['delimiter', 1, 'a.csv', 'HOST=db\nPORTS=80,443\n', {}, equals],
    ['delimiter', 1, 'a.txt', 'app/db/host=db\napp/db/port=5432\n', {}, equals],
    ['delimiter', 1, 'a.txt', 'user:1=alice\nuser:2=bob\n', {}, equals],
    ['delimiter', 1, 'a.txt', '1001=alice\ngröße=3\n', {}, equals],
    ['delimiter', 1, '-', 'HOSTS=a,b\nPORTS=80,443\n', {}, equals],
    ['delimiter', 1, 'a.csv', 'a;x,1\nc;y,2\n', {}, comma],
    ['delimiter', 1, 'a.csv', '1|apple\n2|pear\n', {}, { delimiter: '|' }],
    ['delimiter', 1, 'a.txt', 'apple\t1\npear\t2\n', {}, { delimiter: 'tab' }],
    ['delimiter', 1, '-', 'a,1\nb\nc,3\n', {}, comma],
    ['delimiter', 1, '-', '1|apple\n2|pear\n(2 rows)\n', {}, { delimiter: '|' }],
    ['delimiter', 3, 'a.csv', 'id,n\na,1\n(1 row)\n', header, { ...header, ...comma }],
    ['delimiter', 4, 'a.csv', '```\nid,n\na,1\n```\n', { columns: 'id,n' }, { ...data, ...comma }],
    ['delimiter', 3, 'a.csv', 'a,1\nb,2\nc;3\n', {}, comma],
    ['delimiter', 1, 'a.csv', 'a, 1\nb, 2\n', {}, comma],
    ['layout', 2, '-', ' id | n\n----+---\n  1 | a\n(1 row)\n', {}, none],
    ['layout', 1, 'a.csv', '+----+\n| id |\n+----+\n', {}, none],
    ['layout', 1, 'a.txt', '```text\na\n```\n', {}, none],
    ['header', 2, 'a.csv', 'Fruit,May\nname,price\na,1\n', header, { columns: 'name,price' }],
    ['header', 3, '-', 'id,n\na,1\nn,id\n2,b\n', { columns: 'id,n' }, data],
    ['escapes', 2, 'a.tsv', '1\tx\n2\t\\N\n', {}, { escapes: false }],
    ['escapes', 1, 'a.csv', '1,"5\\" long"\n', {}, { escapes: true }],
    ['escapes', 1, 'a.csv', '1,x\\', { escapes: true }, {}],
    ['quote', 1, 'a.csv', '"tis,said "he"\n', comma, none],
    ['quote', 2, '-', '1,x\n2,"x\n3,y\n', comma, none],
    ['quote', 1, 'a.csv', '1,"x\n2,y\n3,"z\n"4",2\n', {}, none],
  ])('is refused for its %s at line %i of %s: %j', async (reason, line, name, text, flags, fix) => {
    await expect(open(name, text, flags)).rejects.toMatchObject({ reason, line, exitCode: 2 })
    expect((await parseFile(name, text, fix)).rows).not.toEqual([])
  })

  test.each<[RefusalReason, string]>([
    ['escapes', `${createFiller()}last,\\N\n`],
    ['columns', `${createFiller(',,')}last,1,2,\n`],
    ['delimiter', `${createFiller()}(700 rows)\n`],
    ['quote', `${createFiller()}last,"1\n`],
    ['encoding', `${createFiller()}last,\0\n`],
  ])('is refused for late %s: a file before its first row, a pipe there', async (reason, text) => {
    await expect(open('a.csv', text, {})).rejects.toMatchObject({ reason, line: 701 })
    expect((await parseFile('-', text)).lateRefusal).toMatchObject({ reason, line: 701 })
  })
})

test.each(['a.csv', '-'])('columns are found in rows longer than the head of %s', async (name) => {
  const value = 'x'.repeat(70_000)
  const text = `${value},a\n${value},b\n`
  const { rows } = await parseFile(name, text, { columns: '2,1' })
  expect(rows.map(([key, each]) => [key.length, each.length])).toEqual([
    [1, value.length],
    [1, value.length],
  ])
  await expect(open(name, text, { columns: 'id,n' })).rejects.toMatchObject({ exitCode: 2 })
})

test.each(['"x""y" z', '""x""', '"x" "" y'])('%s keeps its quotes in any column', async (cell) => {
  const read = async (line: string, options: FileOptions) =>
    (await parseFile('a.csv', line, { header: false, ...options })).rows
  for (const escapes of [false, true]) {
    expect(await read(`${cell},${cell}`, { escapes })).toEqual([[cell, cell]])
    expect(await read(`a,${cell},,`, { escapes })).toEqual([['a', cell]])
    expect(await read(`"a,""b",${cell},c`, { escapes, columns: '2,1' })).toEqual([[cell, 'a,"b']])
  }
})

test('a value that is a JSON object is stored as it is written', () => {
  const text = fc.string({ unit: fc.constantFrom(...'a,;"\\ '.split('')), maxLength: 4 })
  const value = fc.oneof(text, fc.array(text, { maxLength: 3 })).map((a) => JSON.stringify({ a }))
  return fc.assert(
    fc.property(fc.array(value, { minLength: 1, maxLength: 4 }), async (values) => {
      const rows = values.map((each, i) => [`k${i}`, each])
      const content = rows.map((row) => `${row.join(',')}\n`).join('')
      expect((await parseFile('-', content, { delimiter: ',' }, 5)).rows).toEqual(rows)
    }),
    { seed: 1, numRuns: 300 },
  )
})

test('a pipe gives the rows or the refusal of a file, however its bytes arrive', () => {
  const unit = fc.constantFrom(...'aü1,,;\t"\\ \r\n\n'.split(''), '\r\n', '\\N', 'id,b\n', '\uFEFF')
  const read = (name: string, text: string, options: FileOptions, chunkBytes?: number) =>
    parseFile(name, text, options, chunkBytes).then(
      ({ rows }) => rows,
      (error: unknown) => {
        if (error instanceof InputRefusal) return 'refused'
        throw error
      },
    )
  const flags = fc.record({ header: fc.boolean(), escapes: fc.boolean() }, { requiredKeys: [] })
  return fc.assert(
    fc.property(
      fc.string({ unit, maxLength: 16 }),
      flags,
      fc.integer({ min: 1, max: 5 }),
      async (text, chosen, size) => {
        const options = { ...chosen, delimiter: ',' }
        expect(await read('-', text, options, size)).toEqual(await read('a.csv', text, options))
      },
    ),
    { seed: 1, numRuns: 400 },
  )
})

test('any rows survive quoting or escaping, with any delimiter and line end', () => {
  const unit = fc.constantFrom(...'aü1,;\t§"\\ \nN'.split(''))
  const cell = fc.string({ unit, maxLength: 6 })
  const table = fc.array(
    fc.tuple(
      cell.map((key) => `k${key}`),
      cell,
    ),
    { minLength: 1, maxLength: 5 },
  )
  return fc.assert(
    fc.property(
      table,
      fc.constantFrom(',', ';', '\t', '§'),
      fc.constantFrom('\n', '\r\n', '\r'),
      fc.boolean(),
      async (rows, delimiter, end, escapes) => {
        const encode = (text: string): string =>
          escapes ? text.replace(/[,;\t§"\\\n]/g, '\\$&') : `"${text.replaceAll('"', '""')}"`
        const lines = rows.map((row) => `${row.map(encode).join(delimiter)}\n`)
        const options = { delimiter, escapes, doubleEscapes: false, header: false }
        const parsed = await parseFile('-', lines.join('').replaceAll('\n', end), options, 3)
        expect(parsed.rows).toEqual(rows)
      },
    ),
    { seed: 1, numRuns: 300 },
  )
})

test('a Korean syllable that only Windows has is read as one syllable, or refused', async () => {
  const read = (...bytes: number[]) =>
    parseFile('-', Uint8Array.of(...bytes), { encoding: 'windows-949' }).then(
      ({ rows }) => rows[0]?.[0],
      (error: unknown) => (error instanceof InputRefusal ? error.reason : error),
    )
  for (let lead = 0x81; lead <= 0xc5; lead++)
    for (const trail of [0x41, 0x7a, 0x81, 0xa0, ...(lead <= 0xa0 ? [0xb0] : [])])
      expect(await read(lead, trail, 0xb0, 0xa1)).toMatch(/^(?:encoding|[가-힣]가)$/)
  expect(await read(0xb0, 0xa1)).toBe('가')
})

test('other encodings keep the characters that betray misread Korean', async () => {
  expect((await parseFile('-', 'a,\u008C\n')).rows).toEqual([['a', '\u008C']])
})

describe('an unreadable import file', () => {
  const latin = Buffer.from(`${'apple,1\n'.repeat(50_000)}grün,2\n`, 'latin1')

  test.each<{
    fault: string
    name: string
    content: string | Uint8Array
    expected: RegExp
    options?: FileOptions
  }>([
    {
      fault: 'gzip-compressed',
      name: 'a.csv.gz',
      content: gzipSync('a,1\n'),
      expected: /decompress/,
    },
    {
      fault: 'invalid UTF-8',
      name: 'a.csv',
      content: latin,
      expected: /line 50001\b.*--encoding windows-1252/,
    },
    {
      fault: 'a workbook',
      name: 'a.xlsx',
      content: Buffer.from('PK\x03\x04\xff\xfe', 'latin1'),
      expected: /workbook.*CSV UTF-8/,
    },
    {
      fault: 'no such column',
      name: 'a.csv',
      content: 'name,price\na,1\n',
      expected: /did you mean price/,
      options: { columns: 'name,prize' },
    },
    {
      fault: 'a column name that matches two others except for case',
      name: 'a.csv',
      content: 'ID,Id,price\na,b,1\n',
      expected: /no column "id"/,
      options: { columns: 'id,price' },
    },
    {
      fault: 'no such encoding',
      name: 'a.csv',
      content: 'a,1\n',
      expected: /--encoding latin-one/,
      options: { encoding: 'latin-one' },
    },
    {
      fault: 'an invalid delimiter',
      name: 'a.csv',
      content: 'a,1\n',
      expected: /--delimiter "::" .*tab or none/,
      options: { delimiter: '::' },
    },
  ])(
    'is rejected before any row is returned: $fault',
    async ({ name, content, expected, options = {} }) => {
      await expect(parseFile(name, content, options)).rejects.toThrow(expected)
    },
  )

  test('is rejected if it is a directory or does not exist', async () => {
    const context = new FakeContext()
    await expect(openRowsFile(folder, {}, context)).rejects.toThrow(/is a directory/)
    await expect(openRowsFile('none.csv', {}, context)).rejects.toThrow(/not found: .*none\.csv/)
  })
})

describe('an export of cqlsh on Python 3.10 or later', () => {
  const values = ['a 3" pipe', 'one, two', 'two\nlines', 'C:\\temp', '{"q": "say \\"hi\\""}', '']
  const toCell = (value: string): string => {
    const text = value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replace(/[\\"]/g, '\\$&')
    return text.includes(',') ? `"${text}"` : text
  }
  const content = values.map((value, i) => `${i},${toCell(value)}\r\n`).join('')

  test('has its original values with --double-escapes', async () => {
    const { rows } = await parseFile('a.csv', content, { doubleEscapes: true })
    expect(rows.map(([, value]) => value)).toEqual(values)
  })

  test.each([
    [{}, { reason: 'escapes', line: 1 }],
    [{ escapes: true }, { reason: 'double-escapes', line: 4 }],
  ])('is refused as ambiguous with the flags %j', (options, refusal) =>
    expect(open('a.csv', content, options)).rejects.toMatchObject(refusal),
  )

  test('is decoded once with --no-double-escapes', async () => {
    const { rows } = await parseFile('a.csv', content, { escapes: true, doubleEscapes: false })
    expect(rows[3]).toEqual(['3', 'C:\\\\temp'])
  })
})

test('every line of a file is counted once, under what became of it', () =>
  fc.assert(
    fc.property(
      fc.array(fc.constantFrom('a,1', 'b,2', '', ',', ',3', 'c,"x\ny"'), { maxLength: 12 }),
      fc.constantFrom('\n', '\r\n'),
      async (records, end) => {
        const context = new FakeContext()
        context.input = Readable.from([Buffer.from(['key,value', ...records, ''].join(end))])
        const file = await openRowsFile('-', { header: true, delimiter: ',' }, context)
        const keys = new Set<string>()
        for await (const batch of file.rows) for (const { key } of batch) keys.add(key)
        const count = (pattern: RegExp): number =>
          records.filter((each) => pattern.test(each)).length
        expect(createLineReport(file.lines, keys.size)).toEqual({
          read: 1 + records.length + count(/\n/),
          header: 1,
          blank: count(/^,?$/),
          withoutKey: count(/^,3/),
          continued: count(/\n/),
          repeatedKey: count(/^\w/) - keys.size,
        })
      },
    ),
  ))
