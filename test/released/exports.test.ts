/** Every exported value of a released build is still exported. The type check covers the types. */
import { expect, test } from '@jest/globals'
import * as level3 from './exports-1ad6ef40.js'
import * as level10 from './exports-23a532577.js'
import * as level2 from './exports-62f1bdf.js'
import * as level8 from './exports-691f3849.js'
import * as level9 from './exports-a37075624.js'
import * as level5 from './exports-b1117093.js'
import * as level12 from './exports-c387a2ddc.js'
import * as level4 from './exports-c9db32be.js'
import * as version070 from './exports-d02c54564.js'
import * as level1 from './exports-da68b56.js'
import * as level11 from './exports-e2ec3faa9.js'
import * as level6 from './exports-ec7a2f0c.js'
import * as level7 from './exports-ed50286d.js'

test.each<[build: string, exports: object]>([
  ['da68b56', level1],
  ['62f1bdf', level2],
  ['1ad6ef40', level3],
  ['c9db32be', level4],
  ['b1117093', level5],
  ['ec7a2f0c', level6],
  ['ed50286d', level7],
  ['691f3849', level8],
  ['a37075624', level9],
  ['d02c54564', version070],
  ['23a532577', level10],
  ['e2ec3faa9', level11],
  ['c387a2ddc', level12],
])('the package defines every value that %s exported', (_, exports) => {
  const entries = Object.entries(exports)
  expect(entries.length).toBeGreaterThan(40)
  expect(entries.filter(([, value]) => value === undefined)).toEqual([])
})
