/**
 * A data directory written by build da68b56 on a briefly full disk: the log has a partial record
 * followed by complete ones.
 */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

const files = {
  'state/000003.log': [
    'XYYNnnMAAQEAAAAAAAAABAAAAAEEbm9kZTIBC211cm11cmF0aW9uJDc4M2Q0Y2Q0LWY2YTUtNDcwMC1hMGM2',
    'LTNmMWZhNTRkMDQ1NQEKZ2VuZXJhdGlvbgXuyJHZBgEEc2Vlbgb0m6GxqDQBBH5zdW0IAAAAAw6mn0U5H12W',
    '+gABBQAAAAAAAAACAAAAAQtyaW5nL3BsZWRnZdABAADMAQMBAAAAAAF4PUzU9qVHAKDGPx+lTQRVAmYxBH8A',
    'AAGIwgNkYzEFcmFjazHoBwEQhnHN9MZmZoCX+b6jsAAAAKQ3V2rgAAAAs2gCX7mZmgDMvyqUdmZoANwQg76p',
    'mZgA43FGlcmZmAD5u5YZozM0AAZRmv3TMzAAGXvqnImZmAAnaOxFJmZoADkFUdBszNAAQ1BNoxzM0ABcPx0X',
    '9mZoAGrmHv8MzNAAe7swaNMzMAABAAAAAAEAAAABEmZvdW5kZWQgYnkgMSBub2RlcwEEfnN1bQgAAAAEv0nj',
    'YXw5NJ32AAEHAAAAAAAAAAIAAAABC3JpbmcvcmVjb3JkzAEDAQAAAAABeD1M1PalRwCgxj8fpU0EVQJmMQR/',
    'AAABiMIDZGMxBXJhY2sx6AcBEIZxzfTGZmaAl/m+o7AAAACkN1dq4AAAALNoAl+5mZoAzL8qlHZmaADcEIO+',
    'qZmYAONxRpXJmZgA+buWGaMzNAAGUZr90zMwABl76pyJmZgAJ2jsRSZmaAA5BVHQbMzQAENQTaMczNAAXD8d',
    'F/ZmaABq5h7/DMzQAHu7MGjTMzAAAQAAAAABAAAAARJmb3VuZGVkIGJ5IDEgbm9kZXMBBH5zdW0IAAAABcDg',
    'D3OHcFczOgABCQAAAAAAAAACAAAAAQlyaW5nL3NlZW4TAXg9TNT2pUcAoMY/H6VNBFUBAAEEfnN1bQgAAAAG',
    'aitCEY20v4hRAAELAAAAAAAAAAIAAAABDHJpbmcvaW50ZW50cycBeD1M1PalRwCgxj8fpU0EVQGWsqGxqDQG',
    'BWZ1bGwxAQEDZGMxAQABBH5zdW0IAAAAB6lWQcSnXkwZPAABDQAAAACiU9iJxAABEwAAAAAAAAACAAAAAQxy',
    'aW5nL2ludGVudHOZAQR4PUzU9qVHAKDGPx+lTQRVAZayobGoNAYFZnVsbDEBAQNkYzEBAHg9TNT2pUcAoMY/',
    'H6VNBFUB9r+hsag0BgVmdWxsMgEBA2RjMQEAeD1M1PalRwCgxj8fpU0EVQG6zKGxqDQGBWZ1bGwzAQEDZGMx',
    'AQB4PUzU9qVHAKDGPx+lTQRVAeriobGoNAYFYWZ0ZXIBAQNkYzEBAAEEfnN1bQgAAAAHxlg/tw==',
  ],
  'state/CURRENT': ['TUFOSUZFU1QtMDAwMDAyCg=='],
  'state/LOCK': [],
  'state/MANIFEST-000002': ['Vvm4+BwAAQEabGV2ZWxkYi5CeXRld2lzZUNvbXBhcmF0b3KknIu+CAABAgMJAAMEBAA='],
  'witness.json': [
    'eyJmb3JtYXQiOjEsImNsdXN0ZXIiOiJtdXJtdXJhdGlvbiIsImhvc3RJZCI6Ijc4M2Q0Y2Q0LWY2YTUtNDcw',
    'MC1hMGM2LTNmMWZhNTRkMDQ1NSIsImdlbmVyYXRpb24iOjE3OTc1NDcxMTgsImtlZXBzUm93cyI6ZmFsc2V9',
    'Cg==',
  ],
}

export const tornState = { cluster: 'murmuration', hostId: '783d4cd4-f6a5-4700-a0c6-3f1fa54d0455' }

export async function writeTornState(directory: string): Promise<void> {
  await mkdir(join(directory, 'state'), { recursive: true })
  for (const [name, text] of Object.entries(files))
    await writeFile(join(directory, name), Buffer.from(text.join(''), 'base64'))
}
