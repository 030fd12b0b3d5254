/**
 * Fixtures for the book's lint rules: a small valid book, and faults that each rule must detect.
 */
import { appendicesNow } from '../../book/workshop/appendices.ts'
import { readBook, type Book } from '../../book/workshop/book.ts'
import { buildFigureScripts } from '../../scripts/interactive.ts'
import { perform } from '../../book/workshop/commands.ts'

const COMMAND = 'node scripts/lesson.mjs moved --keys 200 --svg moved.svg'

const CHAPTER = `# One

## The question

**Predict.** How many? See [two](two.md#here), \`src/a.ts\` and [this](#run-it).

## Run it

\`\`\`console
{{#include outputs/moved.txt}}
\`\`\`

{{#include figures/moved.svg}}

On 10 nodes more than 50 % of the keys move.
<!-- claim: moved --keys 200: remainder > 0.5 -->
<!-- conclusion: moved --keys 200: lot < 0.5 * remainder -->

\`\`\`ts
{{#include ../../src/a.ts:f}}
\`\`\`

## Try it

<!-- experiment: moved.svg -->

\`\`\`console
$ node scripts/lesson.mjs moved --keys 200 --tokens 1 --svg moved.svg
\`\`\`

**Change it.** Equal slices instead of a remainder: what share moves now?

\`\`\`diff
--- simulations/lessons/moved.ts
-const byRemainder: Placer = (key, nodes) => hash(key) % nodes
+const byRemainder: Placer = (key, nodes) => Math.floor((hash(key) / 2 ** 32) * nodes)
\`\`\`

Run \`node scripts/lesson.mjs moved --keys 200\`. Less than 70 %.
<!-- changed: moved --keys 200: remainder < 0.7 -->

## In production

They [say so](https://example.org/).

- One does [this](https://example.org/one),
  and that.

## Review questions

${['A', 'B', 'C'].map((each) => `<details>\n<summary>${each}?</summary>\n\nYes.\n\n</details>\n`).join('\n')}
## Next

More.
`

const PICTURE =
  '<figure class="whole" style="--now: 11">\n{{#include node.svg}}\n<figcaption>A</figcaption>\n</figure>\n'

const real = readBook()

const SOURCE = '/** A file. */\n// ANCHOR: f\nfunction f() {\n  return 1\n}\n// ANCHOR_END: f\n'

/** Builds a book that passes all rules, with freshly recorded outputs. */
export async function createValidBook(): Promise<Book> {
  const { text, figure } = await perform(COMMAND)
  const appendices = [...appendicesNow()]
  const entries = ['[One](01-one.md)', '[Two](two.md)', '[Settings](appendix/settings.md)']
  const summary = `# Summary\n\n${[...entries, '[Command reference](appendix/commands.md)'].map((each) => `- ${each}`).join('\n')}\n`
  return {
    pages: new Map([
      ['SUMMARY.md', summary],
      ['01-one.md', CHAPTER],
      ['two.md', '# Two\n\n## Here\n\nWords.\n'],
      ...appendices,
    ]),
    parts: new Map([
      ['outputs/moved.txt', `$ ${COMMAND}\n${text}`],
      ['figures/moved.svg', figure?.svg ?? ''],
      ...(await buildFigureScripts()),
    ]),
    file: (path) => {
      if (path === 'src/a.ts') return SOURCE
      if (path.startsWith('simulations/')) return real.file(path)
      return /^src\/\w+\/?/.test(path) ? '' : undefined
    },
  }
}

export interface PlantedBookFault {
  readonly rule: string
  readonly fault: string
  readonly plant: (book: Book) => Book
  readonly expectedMessage: RegExp
}

/** Returns a mutation that replaces text in one page, and throws if nothing matches. */
function replaceInPage(from: string | RegExp, to: string, page = '01-one.md') {
  return (book: Book): Book => {
    const text = book.pages.get(page) ?? ''
    const changed = text.replace(from, () => to)
    if (changed === text) throw new Error(`nothing to replace: ${String(from)}`)
    return { ...book, pages: new Map(book.pages).set(page, changed) }
  }
}

function withPage(path: string, text: string) {
  return (book: Book): Book => ({ ...book, pages: new Map(book.pages).set(path, text) })
}

function withAsset(path: string, text: string) {
  return (book: Book): Book => ({ ...book, parts: new Map(book.parts).set(path, text) })
}

function replaceInAsset(from: string, to: string, path: string) {
  return (book: Book): Book =>
    withAsset(
      path,
      (book.parts.get(path) ?? '').replace(from, () => to),
    )(book)
}

const SUMMARY_RULE = 'SUMMARY.md and the pages match'
const SHAPE_RULE = 'every chapter of Part I has the shape of a chapter'
const PACING_RULE =
  'every chapter that the reader writes has a time, a figure from a run and short steps'
const OVERVIEW_RULE =
  'every chapter that the reader writes marks its part in the picture of the node'
const STRUCTURE_RULE =
  'every chapter of Parts II and III has goals, review questions and further reading'
const LINK_RULE = 'every link and fragment resolves'
const INCLUDE_RULE = 'every include names an anchor that is whole, once there and not empty'
const RECORDING_RULE = 'outputs and figures are what their commands make now'
const EXERCISE_RULE = 'every change to a toy can be made, and does what its page says'
const INTERACTIVE_RULE = 'figures to play with are bundled from what they are now'
const EXPERIMENT_RULE = 'every experiment changes a figure that its page shows'
const CLAIM_RULE = 'claims hold, and their numbers stand in the paragraph before them'
const CONCLUSION_RULE = 'conclusions hold with other seeds'

const faults: readonly [rule: string, fault: string, PlantedBookFault['plant'], says: RegExp][] = [
  [
    SUMMARY_RULE,
    'a page that is not listed',
    replaceInPage('- [Two](two.md)\n', '', 'SUMMARY.md'),
    /two\.md is not in/,
  ],
  [
    SUMMARY_RULE,
    'an entry without a page',
    replaceInPage('two.md', 'three.md', 'SUMMARY.md'),
    /no page three\.md/,
  ],
  [
    SUMMARY_RULE,
    'another title',
    replaceInPage('[Two]', '[Tow]', 'SUMMARY.md'),
    /called "Two", and "Tow"/,
  ],
  [
    SUMMARY_RULE,
    'a heading without its number',
    replaceInPage('[Two]', '[2 Two]', 'SUMMARY.md'),
    /called "Two", and "2 Two"/,
  ],
  [
    SUMMARY_RULE,
    'a number in front of the title',
    (book) =>
      replaceInPage(
        '[Two]',
        '[1.1 Two]',
        'SUMMARY.md',
      )(replaceInPage('# Two', '# 1.1 Two', 'two.md')(book)),
    /called "Two \(ch\. 1\.1\)", and "1\.1 Two"/,
  ],
  [
    SUMMARY_RULE,
    'an entry twice',
    replaceInPage('- [Two](two.md)', '- [Two](two.md)\n- [Two](two.md)', 'SUMMARY.md'),
    /twice/,
  ],
  [
    SHAPE_RULE,
    'a section left out',
    replaceInPage('## Review questions\n', ''),
    /no section "Review questions"/,
  ],
  [
    SHAPE_RULE,
    'too few answers',
    replaceInPage('<summary>A?</summary>', '<summary>\nA?</summary>'),
    /2 questions/,
  ],
  [
    SHAPE_RULE,
    'no experiment',
    replaceInPage('<!-- experiment: moved.svg -->', ''),
    /nothing to try/,
  ],
  [SHAPE_RULE, 'no figure', replaceInPage('{{#include figures/moved.svg}}', ''), /no figure/],
  [SHAPE_RULE, 'no prediction', replaceInPage('**Predict.**', 'Predict.'), /no prediction/],
  [
    SHAPE_RULE,
    'nothing to change',
    replaceInPage('**Change it.**', 'Change it.'),
    /nothing to change/,
  ],
  [OVERVIEW_RULE, 'a chapter without it', withPage('12-a.md', '# A\n'), /12-a\.md: no picture/],
  [
    OVERVIEW_RULE,
    'the part of another chapter',
    withPage('12-a.md', PICTURE),
    /chapter 11 is marked/,
  ],
  [
    OVERVIEW_RULE,
    'a part that is not drawn',
    withPage('11-a.md', PICTURE),
    /has no part of this chapter/,
  ],
  [STRUCTURE_RULE, 'no goals', withPage('11-a.md', '# A\n'), /"What you will build"/],
  [STRUCTURE_RULE, 'no code tour in Part III', withPage('17-a.md', '# A\n'), /"Code tour"/],
  [
    STRUCTURE_RULE,
    'a code tour without code',
    withPage('17-a.md', '## Code tour\n\n## Next\n'),
    /shows no code/,
  ],
  [PACING_RULE, 'no time', withPage('11-a.md', PICTURE), /how long it takes/],
  [PACING_RULE, 'no figure', withPage('11.1-a.md', PICTURE), /11\.1-a\.md: no figure/],
  [
    PACING_RULE,
    'a long step',
    withPage('11-a.md', '1. One. Two.\n   Three? Four.\n'),
    /:1 a step of more/,
  ],
  [
    EXERCISE_RULE,
    'a figure that is false',
    replaceInPage('< 0.7 -->', '> 0.7 -->'),
    /is 0\.\d+, not > 0\.7/,
  ],
  [
    EXERCISE_RULE,
    'a line that is gone',
    replaceInPage('-const byRem', '-let byRem'),
    /stands 0 times/,
  ],
  [
    EXERCISE_RULE,
    'a file that is gone',
    replaceInPage('--- simulations', '--- simulation'),
    /names no file/,
  ],
  [
    EXERCISE_RULE,
    'no command',
    replaceInPage('Run `node scripts', 'Run `node'),
    /without a command/,
  ],
  [
    EXERCISE_RULE,
    'a check that holds',
    replaceInPage(/<!-- changed.*-->/, '<!-- fails: 2 -->'),
    /are none, not 2/,
  ],
  [EXERCISE_RULE, 'no figure', replaceInPage(/<!-- changed.*-->/, ''), /without a figure/],
  [
    LINK_RULE,
    'a page that is not there',
    replaceInPage('two.md#here', 'tow.md'),
    /01-one\.md:5 tow\.md leads nowhere/,
  ],
  [LINK_RULE, 'a heading that is not there', replaceInPage('#here', '#there'), /no such heading/],
  [
    LINK_RULE,
    'a heading of its own that is not there',
    replaceInPage('(#run-it)', '(#run)'),
    /#run: no such/,
  ],
  [
    LINK_RULE,
    'half an address',
    replaceInPage('https://example.org/', 'https://example'),
    /no complete link/,
  ],
  [
    'every file that is named exists',
    'a file that is gone',
    replaceInPage('`src/a.ts`', '`test/gone.ts`'),
    /gone/,
  ],
  [
    'every chapter on other systems names its sources',
    'none',
    replaceInPage(/\[(say so|this)\]\(https:\/\/example.org\/(one)?\)/g, 'so'),
    /no source is linked/,
  ],
  [
    'every chapter on other systems names its sources',
    'one that says something without a source',
    replaceInPage('[this](https://example.org/one)', 'this'),
    /no source: One does this/,
  ],
  [
    INCLUDE_RULE,
    'an anchor that is not there',
    replaceInPage('a.ts:f}}', 'a.ts:g}}'),
    /no anchor g/,
  ],
  [INCLUDE_RULE, 'a range of lines', replaceInPage('a.ts:f}}', 'a.ts:1:3}}'), /name one anchor/],
  [INCLUDE_RULE, 'a whole file of source', replaceInPage('a.ts:f}}', 'a.ts}}'), /name one anchor/],
  [
    INCLUDE_RULE,
    'a file that is not there',
    replaceInPage('src/a.ts:f', 'test/a.ts:f'),
    /no such file/,
  ],
  [
    INCLUDE_RULE,
    'an output that is not there',
    replaceInPage('outputs/moved', 'outputs/gone'),
    /nothing is there/,
  ],
  [
    INCLUDE_RULE,
    'a playground',
    replaceInPage('#include ../../src', '#playground ../../src'),
    /not used here/,
  ],
  [
    'TypeScript is shown by an include and nothing else',
    'code that was pasted',
    replaceInPage('{{#include ../../src/a.ts:f}}', 'function f() {}'),
    /not included/,
  ],
  [
    'a shown command is recorded or an experiment',
    'a command without its output',
    replaceInPage('{{#include outputs/moved.txt}}', '$ murmur version'),
    /nobody runs/,
  ],
  [
    RECORDING_RULE,
    'another output',
    replaceInAsset('remainder', 'reminder', 'outputs/moved.txt'),
    /outputs\/moved\.txt:\d+ is not/,
  ],
  [
    RECORDING_RULE,
    'another figure',
    replaceInAsset('M', 'N', 'figures/moved.svg'),
    /figures\/moved\.svg:\d+ is not/,
  ],
  [
    RECORDING_RULE,
    'a figure that nothing makes',
    withAsset('figures/old.svg', '<svg/>'),
    /old\.svg: no command makes it/,
  ],
  [
    RECORDING_RULE,
    'a figure that is not shown',
    replaceInPage('{{#include figures/moved.svg}}', ''),
    /no page shows it/,
  ],
  [
    INTERACTIVE_RULE,
    'a script that is old',
    replaceInAsset('phi', 'psi', 'interactive/phi-figure.js'),
    /phi-figure\.js is not/,
  ],
  [
    INTERACTIVE_RULE,
    'a script without a source',
    withAsset('interactive/old.js', ''),
    /old\.js: no source/,
  ],
  [
    EXPERIMENT_RULE,
    'one without effect',
    replaceInPage('--tokens 1 ', ''),
    /leaves moved\.svg as it is/,
  ],
  [
    EXPERIMENT_RULE,
    'one that draws another figure',
    replaceInPage('--tokens 1 --svg moved', '--tokens 1 --svg x'),
    /does not draw/,
  ],
  [
    EXPERIMENT_RULE,
    'one whose figure is elsewhere',
    replaceInPage('{{#include figures/moved.svg}}', ''),
    /not shown here/,
  ],
  [
    CLAIM_RULE,
    'a claim that is false',
    replaceInPage('remainder > 0.5', 'remainder < 0.5'),
    /remainder is 0\.\d+, not < 0\.5/,
  ],
  [CLAIM_RULE, 'a number that is not said', replaceInPage('50 %', 'half'), /does not say 0\.5/],
  [
    CLAIM_RULE,
    'a measure that there is not',
    replaceInPage('remainder >', 'rest >'),
    /measures no rest/,
  ],
  [
    CLAIM_RULE,
    'one that cannot be read',
    replaceInPage('remainder > 0.5', 'remainder about 0.5'),
    /cannot be read/,
  ],
  [
    CONCLUSION_RULE,
    "a conclusion that holds only with the book's seed",
    replaceInPage('lot < 0.5 * remainder', 'oneToken > 0.12'),
    /--seed 1000: oneToken is 0\.\d+, not > 0\.12/,
  ],
  [
    CONCLUSION_RULE,
    'a comparison with an unknown measure',
    replaceInPage('* remainder', '* rest'),
    /measures no rest/,
  ],
  [
    CONCLUSION_RULE,
    'a conclusion that cannot be read',
    replaceInPage('0.5 * remainder', 'half of remainder'),
    /cannot be read/,
  ],
  [
    'the generated appendices are fresh',
    'one written by hand',
    replaceInPage('murmur status', 'murmur state', 'appendix/commands.md'),
    /not what is made now/,
  ],
]

export const planted: readonly PlantedBookFault[] = faults.map(([rule, fault, plant, says]) => ({
  rule,
  fault,
  plant,
  expectedMessage: says,
}))
