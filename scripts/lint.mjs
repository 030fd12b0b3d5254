/**
 * Project-specific lint rules, loaded as a plugin by .oxlintrc.json. They keep the product and the
 * simulator deterministic across machines, and make sure that each name is imported from the file
 * that defines it.
 */

/**
 * The members of Math that ECMAScript specifies exactly. Results of the others vary between
 * engines.
 */
const EXACT =
  'abs|ceil|clz32|floor|fround|imul|max|min|round|sign|sqrt|trunc|E|LN2|LN10|LOG2E|LOG10E|PI'
const OTHER_MATH = 'use src/base/math.ts, and a seeded generator for random numbers'
const SOURCE_ORDER = 'for-in does not always follow insertion order: use a Map or an array'
const ELSEWHERE = 'do not re-export: import from the defining file'
const AS_COMMAND = 'write a command as a value: command() of src/base/message.ts'
const AS_SETTING = 'write a setting as a value: setting() of src/base/message.ts'
/** Matches an agent flag inside a sentence. Flags of other commands may stay plain text. */
const AGENT_FLAG =
  '^(?!(.|\\n)*fleet[.]sh)(.|\\n)*[a-z:,] [(]?--(?!wait|partial|fencing-token)[a-z]'

/**
 * Creates a rule from a map of AST selectors to error messages.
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
      ExportDefaultDeclaration: 'use a named export, so that all importers use the same name',
      ExportAllDeclaration: ELSEWHERE,
      'ExportNamedDeclaration[source]': ELSEWHERE,
    }),
  },
}

export { plugin as default }
