/** Parts of the sentences in errors and warnings. */

/** Returns a text such as "a, b and c". */
export const listed = (names: readonly string[]): string =>
  names.length > 1 ? `${names.slice(0, -1).join(', ')} and ${names.at(-1)}` : (names[0] ?? '')

/** Returns a text such as "a has" or "a and b have". Without names, the subject is "some members". */
export const clause = (names: readonly string[], singular: string, plural: string): string =>
  `${listed(names) || 'some members'} ${names.length === 1 ? singular : plural}`

/** Returns a text such as "512 B", "16.4 kB" or "2.0 MB". */
export function sizeText(bytes: number): string {
  if (bytes < 1_000) return `${bytes} B`
  const units = ['kB', 'MB', 'GB', 'TB']
  let size = bytes / 1_000
  for (; size >= 999.95 && units.length > 1; units.shift()) size /= 1_000
  return `${size.toFixed(1)} ${units[0]}`
}
