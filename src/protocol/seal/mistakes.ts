// Recognizes what people pass in place of a secret, or along with it. Any other line is a passphrase, so each rule must
// leave sentences, word lists and generated passwords alone.
import { codePointOf, nameOfStray, STRAY } from './damaged-text.js'

/** Hexadecimal digits, or either alphabet of Base64. */
export const ENCODED = /^[\w+/-]{16,}={0,2}$/

/**
 * Returns why `entry` cannot be the intended secret, as the predicate of a sentence. The text never quotes the entry.
 */
export function mistakeIn(entry: string): string | undefined {
  const hidden = hiddenIn(entry)
  if (hidden !== undefined) return `has ${hidden}`
  if (PLACEHOLDERS.some(pattern => pattern.test(entry)))
    return 'looks like a variable, a command or a template that was not expanded'
  if (isPath(entry)) return "looks like a path: pass the file's contents, or use --secret-file"
  if (REFERENCE.test(entry)) return 'looks like the address of a secret: pass the value that is stored there'
  if (OBJECT.test(entry)) return 'is an object that was converted to a string: pass its contents, and await a promise'
  if (ASSIGNMENTS.some(pattern => pattern.test(entry)))
    return 'has a name before its value: keep only the value, or write TUTTI_SECRET=value'
  if (VARIABLE.test(entry)) return 'looks like the name of a variable: pass its value'
  if (FANCY_QUOTES.test(entry)) return 'is in curly quotes or backticks: remove them'
  if (COMMENTED.test(entry)) return 'has a comment after its quotes: give the comment its own line'
  if (isWrapped(entry)) return 'has quotes, punctuation or other text beside a generated secret: keep only the secret'
  return undefined
}

/** Joiners, variation selectors and tags are part of the spelling after an emoji or a letter of some scripts. */
const INVISIBLE =
  /(?!(?<=\P{ASCII})[\p{Join_Control}\p{Variation_Selector}\u{e0020}-\u{e007f}])\p{Default_Ignorable_Code_Point}/u
/** The ideographic space is what East Asian keyboards type, and looks different. */
const ODD_SPACE = /(?![ \u3000])\p{Z}/u

/** Describes a hidden character that makes two entries differ although they look the same. */
function hiddenIn(entry: string): string | undefined {
  const [stray, invisible, space] = [STRAY, INVISIBLE, ODD_SPACE].map(pattern => pattern.exec(entry)?.[0])
  if (stray !== undefined) return `${nameOfStray(stray)}: save text as plain UTF-8, and pass binary data as bytes`
  if (invisible !== undefined) return `the invisible character ${codePointOf(invisible)}: remove it`
  if (space !== undefined) return `the unusual space ${codePointOf(space)}: use an ordinary one`
  if (entry.match(/[a-z]\p{M}/giu)?.some(letter => letter.normalize() !== letter))
    return 'an accent that is stored apart from its letter: convert the text to Unicode NFC'
  return undefined
}

const PLACEHOLDERS = [
  /^\$(\{.*\}|\(.*\))$/, // shells, Compose, Kubernetes
  /\$(\{[A-Za-z_]\w{3,}\}|\([A-Z_][A-Z\d_]{3,}\))/,
  /^(\$[A-Z_][A-Z\d_]*[, ]*)+$/,
  /^\$([a-z][a-z\d]*(_[a-z\d]+)+|[a-z]+([A-Z][a-z]+)*(Secret|Key))$/, // unlike `$uperSecretPassw0rd`
  /^\$env:\w+$/i, // PowerShell
  /^(%[A-Z\d_]+%|%[a-z\d_]+%|![A-Z\d_]+!)$/, // cmd
  /^(\{\{.*\}\}|\{%.*%\}|<%.*%>|[#%]\{[\w .:]+\}#?|\(\([\w ./-]+\)\))$/, // Ansible, Helm, ERB, Puppet, Concourse
  /^(<[\w .-]+>|__[A-Z\d_]+__|@[A-Z\d_]+@)$/, // instructions and sed scripts
  /^`(cat|tutti|openssl) .*`$/,
]
const REFERENCE = /^([a-z][a-z\d+.-]+:\/\/\S|arn:aws[\w-]*:|vault:\S+\/|ENC\[|@Microsoft\.KeyVault\()/
const OBJECT = /^\[object \w+\]$/
const ASSIGNMENTS = [
  /TUTTI_SECRET\w{0,32}["']?(\s*[:=]|\s+\S)/i,
  /^((export|set|-)\s+)?["']?[\w.$:-]{0,64}(secret|key|token|password)(_\w{1,32})?["']?\s*(=|:\s|:")\s*["']?[\w+/-]{16,}={0,2}["']?[,;]?$/i,
]
const VARIABLE = /^((process\.)?env\.\w+|[A-Z\d_]{0,64}_SECRET(_[A-Z\d_]+)?)$/
const FANCY_QUOTES = /^[„‚\p{Pi}\p{Pf}].*["'\p{Pi}\p{Pf}]$|^["'].*[\p{Pi}\p{Pf}]$|^`[\w+/= -]+`$/u
const COMMENTED = /^("[^"]*"|'[^']*')\s+#/

/**
 * Whether quotes, brackets, separators or escaped line ends set off a part that is too long and too mixed to be a word.
 */
function isWrapped(entry: string): boolean {
  const parts = entry.split(/\\[rn]|[\s"'`,;[\]{}<>\P{ASCII}]/u)
  return parts.length > 1 && parts.some(part => part.length >= 32 && ENCODED.test(part) && isMixed(part))
}

const isMixed = (part: string): boolean => /\d[A-Za-z]|[a-z][A-Z]{2}/.test(part)

const PATH_LENGTH_MAX = 1_024
/** Where a path can begin, with the first separator. */
const ROOT = /^(\\|\.{0,2}|~[\w.-]*|[A-Za-z]:|\$\w+|%\w+%)[/\\]/
const NAMES = /^[\p{L}\p{N}_.@()~-][\p{L}\p{N}_.@()~ /\\-]*$/u
const EXTENSION = /\.(txt|key|secrets?|pem|env|bin|dat|b64|hex|json|ya?ml|toml|conf|cfg|ini)$/i
/** Such as `secrets`, `JohnDoe`, `tuttiSecret2` or `K8S`. */
const WORDS = /^([A-Z]?[a-z\d]*|[A-Z\d]+)([A-Z][a-z]{2,})*\d*$/

function isPath(entry: string): boolean {
  if (/^([A-Za-z]:\\|file:\/)/.test(entry)) return true
  const rest = entry.replace(ROOT, '')
  if (entry.length > PATH_LENGTH_MAX || !NAMES.test(rest)) return false
  const names = rest.split(/[/\\]/)
  // Base64 has slashes too, but no words between them.
  if (/^[A-Za-z\d/]+$/.test(entry) && !(names.length > 1 && names.every(name => WORDS.test(name)))) return false
  if (rest !== entry) return names.length > 1 || /^[\w.-]+$/.test(rest) || EXTENSION.test(rest)
  // A relative path differs from `correct/horse/battery/staple` only by its words.
  return !rest.includes(' ') && (EXTENSION.test(rest) || (names.length > 1 && /secret|tutti|\bkeys?\b/i.test(rest)))
}
