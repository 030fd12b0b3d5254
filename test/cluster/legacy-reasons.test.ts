import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import { readReasons } from '../../src/cluster/record/record-reasons.ts'
import { fourNodeRing } from './views.ts'

test.each(['app.password set to hunter2', 'app.password is set to first line\nhunter2'])(
  'the stored sentence %j is shown without its value',
  (stored) => {
    const { text } = at(readReasons({ ...fourNodeRing.record, why: [stored] }), 0)
    expect([text.includes('app.password'), text.includes('hunter2')]).toEqual([true, false])
  },
)
