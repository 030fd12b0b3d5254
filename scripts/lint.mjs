/**
 * Lint rules of this project alone, as a plugin of .oxlintrc.json. What ships, and the simulator, must
 * behave the same on every machine and at any time, and a name must be found where it is defined.
 */

/** Math that the language defines to the last bit; engines round the rest as they like. */
const EXACT =
  'abs|ceil|clz32|floor|fround|imul|max|min|round|sign|sqrt|trunc|E|LN2|LN10|LOG2E|LOG10E|PI'
const OTHER_MATH = 'use src/base/math.ts, and a seeded generator for chance'
const SOURCE_ORDER = 'its order is not that of writing: use a Map or a list'
const ELSEWHERE = 'import it from the file that has it'
const AS_COMMAND = 'write a command as a value: command() of src/base/message.ts'
const AS_SETTING = 'write a setting as a value: setting() of src/base/message.ts'
/** A flag within a sentence. Those that belong to other commands than `agent` are plain text. */
const AGENT_FLAG =
  '^(?!(.|\\n)*fleet[.]sh)(.|\\n)*[a-z:,] [(]?--(?!wait|partial|fencing-token)[a-z]'

/**
 * What is complained of, by the selector that finds it.
 *
 * @param {Readonly<Record<string, string>>} found
 */
function rule(found) {
  return {
    /** @param {{ report(fault: { node: unknown, message: string }): void }} context */
    create: (context) =>
      Object.fromEntries(
        Object.entries(found).map(([selector, message]) => [
          selector,
          (/** @type {unknown} */ node) => {
            context.report({ node, message })
          },
        ]),
      ),
  }
}

const plugin = {
  meta: { name: 'murmur' },
  rules: {
    'same-everywhere': rule({
      [`MemberExpression[object.name='Math'][property.name!=/^(${EXACT})$/]`]: OTHER_MATH,
      "VariableDeclarator[id.type='ObjectPattern'][init.name='Math']": OTHER_MATH,
      "BinaryExpression[operator='**']:not([left.type='Literal'][right.type='Literal'])":
        OTHER_MATH,
      "AssignmentExpression[operator='**=']": OTHER_MATH,
      'MemberExpression[property.name=/^(toLocale|localeCompare)/]': 'it depends on the machine',
      ForInStatement: SOURCE_ORDER,
    }),
    'lasting-signals': rule({
      "MemberExpression[object.name='AbortSignal'][property.name='any']":
        'it forgets a time-out at a garbage collection: use anySignal of src/client',
    }),
    'commands-as-values': rule({
      'Literal[value=/`murmur /]': AS_COMMAND,
      'TemplateElement[value.cooked=/`murmur /]': AS_COMMAND,
    }),
    'settings-as-values': rule({
      [`Literal[value=/${AGENT_FLAG}/]:not(CallExpression[callee.name=/[cC]ommand$/] > Literal)`]:
        AS_SETTING,
      [`TemplateElement[value.cooked=/${AGENT_FLAG}/]`]: AS_SETTING,
    }),
    'one-name': rule({
      ExportDefaultDeclaration: 'a name is the same for all who import it',
      ExportAllDeclaration: ELSEWHERE,
      'ExportNamedDeclaration[source]': ELSEWHERE,
    }),
  },
}

export { plugin as default }
