import { expect, test } from '@jest/globals'
import { readReasons } from '../../src/cluster/record/record-reasons.js'
import { fourNodeRing } from './views.js'

test.each(['app.password set to hunter2', 'app.password is set to first line\nhunter2'])(
  'the stored sentence %j is shown without its value',
  (stored) => {
    const [{ text = '' } = {}] = readReasons({ ...fourNodeRing.record, why: [stored] })
    expect([text.includes('app.password'), text.includes('hunter2')]).toEqual([true, false])
  },
)
