// What the pages do beyond HTML: plots, colours, reloads, the live tail and keys.
'use strict';

const maxRows = 500;
const retryPause = 10000;
const $ = (selector) => document.querySelector(selector);

const charts = [];

// size prints bytes as display.Size does.
function size(bytes) {
  let unit = 0;
  for (; bytes >= 1024; unit++) bytes /= 1024;
  return `${bytes.toFixed(Math.min(unit, 1))} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`;
}

// The options of a plot of bytes. Powers of two make round ticks.
const bytesAxis = { size: 76, incrs: Array.from({ length: 48 }, (_, i) => 2 ** i), values: (_, ticks) => ticks.map(size) };
const bytesLine = { value: (_, bytes) => (bytes == null ? '--' : size(bytes)) };

// drawMarks draws a dashed vertical line at each of the times that the chart shows.
function drawMarks(chart, times, strokeStyle) {
  const { ctx, bbox, scales } = chart;
  ctx.save();
  Object.assign(ctx, { strokeStyle, lineWidth: devicePixelRatio });
  ctx.setLineDash([4, 4]);
  ctx.beginPath();
  for (const time of times.filter((t) => t >= scales.x.min && t <= scales.x.max)) {
    const x = chart.valToPos(time, 'x', true);
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
  }
  ctx.stroke();
  ctx.restore();
}

function drawPlots() {
  const color = (name) => getComputedStyle(document.body).getPropertyValue(name);
  const axis = { stroke: color('--faint'), grid: { stroke: color('--line'), width: 1 }, ticks: { show: false } };
  const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
  // A value between two gaps has no line, so it needs its point.
  const filter = ({ data }, series, all) => (all ? null : data[series].flatMap((y, i, ys) => (y != null && ys[i - 1] == null && ys[i + 1] == null ? [i] : [])));
  const line = (label, stroke) => ({ label, stroke, width: 2, fill: `${stroke}1c`, points: { size: 4, fill: stroke, filter } });
  charts.splice(0).forEach((chart) => chart.destroy());
  for (const place of document.querySelectorAll('[data-plot]')) {
    const { names, unit, columns } = JSON.parse(place.dataset.plot);
    if (!columns[0]) continue;
    const bytes = unit === 'bytes';
    charts.push(new uPlot({
      width: place.clientWidth,
      height: 160,
      hooks: { draw: [(chart) => drawMarks(chart, JSON.parse(place.dataset.marks ?? '[]'), color('--second'))] },
      scales: {
        x: { range: (_, min, max) => [Math.min(min, columns[0].at(-1) - 120), Math.min(max, columns[0].at(-1))] },
        y: { range: (_, min, max) => [0, max * 1.1 || 1] },
      },
      axes: [
        { ...axis, size: 28, space: 80, values: '{HH}:{mm}:{ss}' },
        { ...axis, values: (_, ticks) => ticks.map((tick) => short.format(tick).replace('B', 'G')), ...(bytes && bytesAxis) },
      ],
      series: [{ value: '{HH}:{mm}:{ss}' }, ...names.map((label, i) => ({ ...line(label, color(i ? '--second' : '--accent')), ...(bytes && bytesLine) }))],
    }, columns, place));
  }
}

// The name of a group is the class of what it matches.
const syntaxes = {
  code: /(?<name>"(?:\\.|[^"\\])*"(?=\s*:))|(?<string>"(?:\\.|[^"\\])*"?)|(?<literal>-?\b\d[\d.eE+-]*|\b(?:true|false|null)\b)/g,
  diff: /(?<added>^\+.*)|(?<removed>^-.*)/gm,
  log: /(?<faint>^time=\S+)|(?<removed>level=(?:WARN|ERROR))|(?<name>msg=(?:"[^"]*"|\S+))/gm,
};

const element = (name, className, textContent) => Object.assign(document.createElement(name), { className, textContent });

// colour builds nodes, never HTML. It leaves what is folded for later.
function colour(root) {
  for (const place of root.querySelectorAll('[data-syntax]:not(details:not([open]) pre)')) {
    const text = place.textContent;
    const parts = new DocumentFragment();
    let done = 0;
    for (const { 0: token, index, groups } of text.matchAll(syntaxes[place.dataset.syntax])) {
      parts.append(text.slice(done, index), element('span', Object.keys(groups).find((name) => groups[name]), token));
      done = index + token.length;
    }
    place.replaceChildren(parts, text.slice(done));
  }
}

function offerCopy(code) {
  const button = element('button', 'plain', 'Copy');
  button.onclick = () => navigator.clipboard.writeText(code.textContent).then(() => { button.textContent = 'Copied'; });
  code.after(button);
}

function decorate() {
  drawPlots();
  colour(document);
  if (navigator.clipboard) document.querySelectorAll('footer code:not(:has(+ button))').forEach(offerCopy);
}

// reload leaves the panels alone while the user works in them or looks elsewhere.
function reload() {
  const panels = $('#panels[hx-get]');
  if (!panels) return location.reload(); // the session has ended
  setTimeout(reload, panels.dataset.pause);
  if (document.hidden || panels.contains(document.activeElement) || !getSelection().isCollapsed) return;
  if ([...panels.querySelectorAll('.scroll')].some((table) => table.scrollLeft > 0)) return;
  panels.dispatchEvent(new Event('refresh'));
}

function offerTail(button) {
  let events = null;
  const stop = (status) => {
    events.close();
    events = null;
    button.textContent = 'Live tail';
    button.classList.remove('live');
    $('#status').textContent = status;
  };
  button.hidden = false;
  const start = (note) => {
    button.textContent = 'Stop';
    button.classList.add('live');
    events = new EventSource(button.dataset.url);
    const on = (name, handle) => events.addEventListener(name, (event) => handle(JSON.parse(event.data)));
    on('status', (text) => { $('#status').textContent = text + note; });
    on('failure', stop);
    on('expired', (text) => { // the browser has a renewed login by now, or the next request fails
      stop(text);
      start('; restarted with a renewed login, so records may be skipped');
    });
    on('row', (html) => {
      $('#messages').insertAdjacentHTML('afterbegin', html); // escaped by the server
      $('#messages').firstElementChild.classList.add('fresh');
      colour($('#messages').firstElementChild);
      $('#messages').children[maxRows]?.remove();
    });
    events.onerror = () => stop('The connection was lost');
  };
  button.addEventListener('click', () => (events ? stop('Stopped') : start('')));
}

// renew keeps a login of single sign-on valid. Tabs take turns, because a refresh token may work only once.
async function renew() {
  const ask = () => fetch($('[data-renew]').dataset.renew, { method: 'POST', keepalive: true }).catch(() => null);
  const answer = await (navigator.locks?.request('ottla-renew', ask) ?? ask());
  if (answer?.status !== 401) setTimeout(renew, (answer?.ok && Number(await answer.text())) || retryPause);
}

// Behind a proxy, a double click could start a redrive on two nodes. One would abort the other.
document.addEventListener('submit', ({ target, submitter }) => {
  if (!submitter || !target.matches('[action*="do/redrive"]')) return;
  setTimeout(() => { submitter.disabled = true; });
  addEventListener('pageshow', () => { submitter.disabled = false; }, { once: true });
});

// "/" goes to the search field, a digit to the section with that number. Escape closes a form.
document.addEventListener('keydown', (event) => {
  const opener = $('.title [open] summary');
  if (event.key === 'Escape' && opener) {
    opener.click();
    opener.focus();
  }
  if (event.target.closest('input, textarea, select') || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === '/') {
    event.preventDefault();
    $('search input[type=text]')?.focus();
  } else if (/^[1-9]$/.test(event.key)) {
    $(`header nav a:nth-child(${event.key})`)?.click();
  }
});

decorate();
document.addEventListener('toggle', (event) => colour(event.target), true);
matchMedia('(prefers-color-scheme: dark)').onchange = drawPlots;
new MutationObserver(decorate).observe($('main'), { childList: true });
addEventListener('resize', drawPlots);
if ($('#panels[hx-get]')) setTimeout(reload, $('#panels').dataset.pause);
if ($('[data-renew]')) setTimeout(renew, $('[data-renew]').dataset.pause);
if ($('#tail')) offerTail($('#tail'));
