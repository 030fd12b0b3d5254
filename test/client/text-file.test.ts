/**
 * Text files decode to the same string in every supported encoding, and other files get a clear
 * error.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  readFilePrefix,
  describeInvisibleSpace,
  encodeAppendedLine,
  decodeTextFile,
} from '../../src/client/text-encoding.js'

const TEXT = 'name: Zoë\nrack: r1\n'
const utf16 = Buffer.from(TEXT, 'utf16le')
const swapByteOrder = (bytes: Buffer): Buffer => Buffer.from(bytes).swap16()

test.each([
  ['plain', Buffer.from(TEXT)],
  ['with a byte-order mark', Buffer.from(`\ufeff${TEXT}`)],
  ['with the line ends of Windows', Buffer.from(TEXT.replaceAll('\n', '\r\n'))],
  ['with CR line ends', Buffer.from(TEXT.replaceAll('\n', '\r'))],
  ['in UTF-16', Buffer.concat([Buffer.from([0xff, 0xfe]), utf16])],
  ['in big-endian UTF-16', Buffer.concat([Buffer.from([0xfe, 0xff]), swapByteOrder(utf16)])],
  ['in UTF-16 without a byte-order mark', utf16],
  ['in big-endian UTF-16 without a byte-order mark', swapByteOrder(utf16)],
])('a file saved %s decodes to the same text', (_, bytes) => {
  expect(decodeTextFile(bytes)).toBe(TEXT)
})

/**
 * `powershell` encodes like the redirections of Windows PowerShell 5. `cmd` encodes like cmd, Git
 * and PowerShell 7.
 */
const powershell = (text: string, mark = ''): Buffer =>
  Buffer.from(`${mark}${text.replaceAll('\n', '\r\n')}`, 'utf16le')
const cmd = (text: string): Buffer => Buffer.from(text.replaceAll('\n', '\r\n'))
const added = 'zone: 北京\n'
const FILE = `${TEXT}${added}`

test.each([
  ['cmd, then PowerShell', [cmd(TEXT), powershell(added)]],
  ['PowerShell, then cmd', [powershell(TEXT, '\ufeff'), cmd(added)]],
  ['PowerShell twice', [powershell(TEXT, '\ufeff'), powershell(added)]],
  ['an editor, then one that appends a byte-order mark', [cmd(TEXT), cmd(`\ufeff${added}`)]],
  ['an editor, then UTF-16 with a byte-order mark', [cmd(TEXT), powershell(added, '\ufeff')]],
  [
    'big-endian UTF-16, then cmd',
    [swapByteOrder(Buffer.from(`\ufeff${TEXT}`, 'utf16le')), cmd(added)],
  ],
])('a file written by %s decodes to the same text', (_, parts) => {
  const bytes = Buffer.concat(parts)
  expect(decodeTextFile(bytes)).toBe(FILE)
  expect(decodeTextFile(Buffer.concat([...parts, ...parts]))).toBe(`${FILE}${FILE}`)
  expect(decodeTextFile(Buffer.concat([bytes, encodeAppendedLine(bytes, 'rack: r2')]))).toBe(
    `${FILE}rack: r2\n`,
  )
})

test('a line can be appended to a file without a trailing newline', () => {
  for (const existing of [cmd('a: 1'), powershell('a: 1', '\ufeff'), cmd('')]) {
    const text = decodeTextFile(Buffer.concat([existing, encodeAppendedLine(existing, 'b: 2')]))
    expect(text).toBe(existing.length === 0 ? 'b: 2\n' : 'a: 1\nb: 2\n')
  }
})

test('any sequence of lines appended by any shells decodes correctly', () => {
  const word = fc
    .string({ unit: 'grapheme', maxLength: 12 })
    .filter((each) => !/\p{C}|\p{Z}/u.test(each))
  const line = word.map((each) => `name: ${each}\n`)
  const shell = fc.constantFrom(cmd, powershell, (text: string) => powershell(text, '\ufeff'))
  fc.assert(
    fc.property(fc.array(fc.tuple(shell, line), { minLength: 1, maxLength: 6 }), (parts) => {
      const bytes = Buffer.concat(parts.map(([write, text]) => write(text)))
      expect(decodeTextFile(bytes)).toBe(parts.map(([, text]) => text).join(''))
    }),
  )
})

test('a file above the size limit is rejected, and reading stops at the limit', async () => {
  expect(() => decodeTextFile(Buffer.from('four'), 3)).toThrow('3 bytes')
  expect((await readFilePrefix('/dev/zero', 70_000)).length).toBe(70_000)
})

test.each([
  [
    'name: Zo\u00eb',
    'latin1',
    'line 1 is not valid UTF-8; it is probably ISO 8859-1. Save it as UTF-8.',
  ],
  [
    'a: 1\nb: \x80 5\n',
    'latin1',
    'line 2 is not valid UTF-8; it is probably Windows-1252. Save it as UTF-8.',
  ],
  ['name: \xcc\xee\xf1\xea\xe2\xe0', 'latin1', 'such as Windows-1251, GBK'],
  ['\x7fELF\x02\x01\x01\0\0\xff', 'latin1', 'it is not a text file. Save it as UTF-8.'],
] as const)('%j is rejected with its line and likely encoding', (text, encoding, expected) => {
  expect(() => decodeTextFile(Buffer.from(text, encoding))).toThrow(expected)
})

test('a non-breaking space is reported with its line number', () => {
  expect(describeInvisibleSpace('a: 1\nb:\u00a02\n')).toContain('line 2 ')
  expect(describeInvisibleSpace('a: 1\n')).toBe('')
})
