/** The real cause of a disk error is found from the error and the state of the file system. */
import { expect, test } from '@jest/globals'
import { diagnoseDiskFault } from '../../../src/agent/disk/disk-fault.ts'
import type { DiskFault, FileSystemState } from '../../../src/agent/disk/disk-fault.ts'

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

test.each<{
  code: keyof typeof STRERROR
  fileSystem: keyof typeof FILE_SYSTEMS
  fault: DiskFault | undefined
}>([
  { code: 'ENOSPC', fileSystem: 'out of inodes', fault: 'no-inodes' },
  { code: 'ENOENT', fileSystem: 'out of inodes', fault: 'no-inodes' },
  { code: 'ENOSPC', fileSystem: 'full, with dynamic inodes', fault: 'no-space' },
  { code: 'ENOSPC', fileSystem: 'without an inode count', fault: 'no-space' },
  { code: 'ENOSPC', fileSystem: 'unreadable', fault: 'no-space' },
  { code: 'EROFS', fileSystem: 'unreadable', fault: 'read-only' },
  { code: 'ENOENT', fileSystem: 'read-only', fault: 'read-only' },
  { code: 'EMFILE', fileSystem: 'out of inodes', fault: 'open-file-limit' },
  { code: 'ENOENT', fileSystem: 'healthy', fault: undefined },
  { code: 'EIO', fileSystem: 'out of inodes', fault: undefined },
])(
  '$code on a file system that is $fileSystem is diagnosed as $fault',
  ({ code, fileSystem, fault }) => {
    const fromNode = Object.assign(new Error('mkdir failed'), { code })
    const cause = new Error(`IO error: 000003.log: ${STRERROR[code]}`)
    const fromLevelDb = new Error('Database failed to open', { cause })
    for (const error of [fromNode, fromLevelDb])
      expect(diagnoseDiskFault(error, '/data', () => FILE_SYSTEMS[fileSystem])).toBe(fault)
  },
)
