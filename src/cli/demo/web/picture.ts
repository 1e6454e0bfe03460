import { readFileSync } from 'node:fs'
import { distFile } from '../../../base/package-files.js'
import { perform } from '../../../sim/diagram/chapters/index.js'
import { overture } from '../../../sim/diagram/overture.js'
import { foldedAxis } from './axis.js'
import { keysOf, SAMPLE } from './legend.js'
import { type SvgShape, shape, text, widthOf } from './shapes.js'
import { Sheet } from './sheet.js'

const [WIDTH, HEIGHT, MARGIN, EM] = [1000, 356, 14, 16]
const LEGEND_SIZE = 12.5

/** Runs a short story in the simulator, and returns its diagram as an SVG file. */
export async function pictureOf(seed: number): Promise<string> {
  const { title, text: story, focus } = overture
  const [{ marks }] = await perform(overture, seed)
  const axis = foldedAxis(marks, focus)
  const size = { width: WIDTH - 2 * MARGIN, height: HEIGHT - SAMPLE.height - 2 * MARGIN }
  const [sheet] = Sheet.fitted([marks], { ...size, em: EM, axis, focus, showsAll: false }, 0)
  const { shiftX, layers } = sheet.frame(Infinity)
  let x = 2 * MARGIN
  const legend = keysOf(marks, overture).map(({ label, sample }) => {
    const caption = text('key', { x: SAMPLE.width + 4, y: SAMPLE.height / 2 }, LEGEND_SIZE, label)
    const key = moved(x, HEIGHT - MARGIN * 0.7 - SAMPLE.height, [sample, caption])
    x += SAMPLE.width + widthOf(label, LEGEND_SIZE) + 18
    return key
  })
  const root = {
    xmlns: 'http://www.w3.org/2000/svg',
    class: 'diagram',
    role: 'img',
    'font-size': EM,
    width: WIDTH,
    height: HEIGHT,
  }
  const picture = shape('svg', { ...root, viewBox: `0 0 ${WIDTH} ${HEIGHT}` }, [
    shape('title', {}, title),
    shape(
      'desc',
      {},
      `${story} Drawn by tutti demo --svg from a run of the simulator with seed ${seed}, without heartbeats and repeated packets.`,
    ),
    shape('style', {}, readFileSync(distFile('pages/demo/diagram.css'), 'utf8')),
    shape('rect', { class: 'paper', x: 0.5, y: 0.5, width: WIDTH - 1, height: HEIGHT - 1, rx: 10 }),
    moved(MARGIN, MARGIN / 2, [...sheet.names, moved(sheet.gutter + shiftX, 0, Object.values(layers).flat())]),
    ...legend,
  ])
  return markupOf(picture)
}

const moved = (x: number, y: number, shapes: readonly SvgShape[]): SvgShape =>
  shape('g', { transform: `translate(${Math.round(x)} ${Math.round(y)})` }, shapes)

function markupOf({ tag, attributes, content }: SvgShape): string {
  const list = Object.entries(attributes).map(([name, value]) => ` ${name}="${escaped(`${value}`, /[&<"]/g)}"`)
  const inner = typeof content === 'string' ? escaped(content, /[&<>]/g) : content.map(markupOf).join('')
  return inner === '' ? `<${tag}${list.join('')}/>\n` : `<${tag}${list.join('')}>${inner}</${tag}>\n`
}

const escaped = (text: string, special: RegExp): string => text.replace(special, char => `&#${char.charCodeAt(0)};`)
