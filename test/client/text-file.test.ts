/**
 * Text files decode to the same string in every supported encoding, and other files get a clear
 * error.
 */
import { expect, test } from '@jest/globals'
import {
  readFilePrefix,
  describePastedText,
  encodeAppendedLine,
  decodeTextFile,
} from '../../src/client/text-encoding.ts'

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

test('files that each have a byte-order mark can be concatenated', () => {
  expect(decodeTextFile(cmd(`\ufeff${TEXT}\ufeff${TEXT}`))).toBe(`${TEXT}${TEXT}`)
})

test('a line can be appended to a file without a trailing newline', () => {
  for (const existing of [
    cmd('a: 1'),
    powershell('a: 1', '\ufeff'),
    swapByteOrder(powershell('a: 1', '\ufeff')),
    cmd(''),
  ]) {
    const text = decodeTextFile(Buffer.concat([existing, encodeAppendedLine(existing, 'b: 2')]))
    expect(text).toBe(existing.length === 0 ? 'b: 2\n' : 'a: 1\nb: 2\n')
  }
})

test('a file above the size limit is rejected, and reading stops at the limit', async () => {
  expect(() => decodeTextFile(Buffer.from('four'), 3)).toThrow('3 bytes')
  expect((await readFilePrefix('/dev/zero', 70_000)).length).toBe(70_000)
})

test.each([
  ['Latin-1', Buffer.from('a: 1\rname: Zoë', 'latin1'), 2],
  ['binary data', Buffer.from('\x7fELF\x02\x01\x01\0\0\xff', 'latin1'), 1],
  ['UTF-16 without a byte-order mark', powershell('a: 1\n'), 1],
  ['UTF-8 to which PowerShell appended', Buffer.concat([cmd(TEXT), powershell('b: 2\n')]), 3],
  ['UTF-16 with half a character', Buffer.concat([powershell(TEXT, '\ufeff'), cmd('b')]), 3],
])('%s is refused with its line', (_, bytes, line) => {
  expect(() => decodeTextFile(bytes)).toThrow(new RegExp(`^line ${line} .*UTF-8`))
})

test('a Markdown fence is reported with its line number', () => {
  expect(describePastedText('a: 1\n```\n')).toContain('line 2 ')
})

test('a non-breaking space is reported with its line number', () => {
  expect(describePastedText('a: 1\nb:\u00a02\n')).toContain('line 2 ')
  expect(describePastedText('a: 1\n')).toBe('')
})
