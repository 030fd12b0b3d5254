/** The real cause of a disk error is found from the error and the state of the file system. */
import { expect, test } from '@jest/globals'
import { diagnoseDiskFault } from '../../../src/agent/disk/disk-fault.js'
import type { DiskFault, FileSystemState } from '../../../src/agent/disk/disk-fault.js'

const FILE_SYSTEMS = {
  healthy: { isReadOnly: false, freeInodes: 1000, freeBytes: 1e9 },
  'read-only': { isReadOnly: true, freeInodes: 1000, freeBytes: 1e9 },
  'out of inodes': { isReadOnly: false, freeInodes: 0, freeBytes: 1e9 },
  'full, with dynamic inodes': { isReadOnly: false, freeInodes: 0, freeBytes: 0 },
  'without an inode count': { isReadOnly: false, freeInodes: undefined, freeBytes: 1e9 },
  unreadable: undefined,
} satisfies Record<string, FileSystemState | undefined>

const STRERROR = {
  ENOSPC: 'No space left on device',
  ENOENT: 'No such file or directory',
  EROFS: 'Read-only file system',
  EMFILE: 'Too many open files',
  EIO: 'Input/output error',
}

test.each<[keyof typeof STRERROR, keyof typeof FILE_SYSTEMS, DiskFault | undefined]>([
  ['ENOSPC', 'out of inodes', 'no-inodes'],
  ['ENOENT', 'out of inodes', 'no-inodes'],
  ['ENOSPC', 'full, with dynamic inodes', 'no-space'],
  ['ENOSPC', 'without an inode count', 'no-space'],
  ['ENOSPC', 'unreadable', 'no-space'],
  ['EROFS', 'unreadable', 'read-only'],
  ['ENOENT', 'read-only', 'read-only'],
  ['EMFILE', 'out of inodes', 'open-file-limit'],
  ['ENOENT', 'healthy', undefined],
  ['EIO', 'out of inodes', undefined],
])('%s on a file system that is %s is diagnosed as %s', (code, fileSystem, fault) => {
  const fromNode = Object.assign(new Error('mkdir failed'), { code })
  const cause = new Error(`IO error: 000003.log: ${STRERROR[code]}`)
  const fromLevelDb = new Error('Database failed to open', { cause })
  for (const error of [fromNode, fromLevelDb])
    expect(diagnoseDiskFault(error, '/data', () => FILE_SYSTEMS[fileSystem])).toBe(fault)
})
