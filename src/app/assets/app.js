// What the pages do better with a script: they stay live, send forms in place, take keys, and turn push on.

const REFRESH_MS = 2000;
/** Ages and shifts change although nothing happens. */
const RENDER_MS = 30000;
const STALE_MS = 20000;
const TIMEOUT_MS = 15000;
/** New rows wait for a tap, or until nobody has touched the page for this long. */
const IDLE_MS = 15000;
/** A tap this soon after something has moved was meant for what was there before. */
const SETTLE_MS = 600;

const { body } = document;
const root = body.dataset.root ?? '';
let [heardAt, renderedAt, touchedAt, movedAt] = [Date.now(), Date.now(), Date.now(), 0];
/** When the finger or mouse button went down, or 0 if it is up. */
let pressedAt = 0;
/** The version of the server's state that is shown. */
let shown = '0';
/** The latest page, whose new rows may still wait. */
let latest = document;
/** Counts the forms that were sent, so that an answer from before one is dropped. */
let generation = 0;

/** @type {(selector: string, within?: ParentNode) => HTMLElement[]} */
const all = (selector, within = document) => [...within.querySelectorAll(selector)].filter((it) => it instanceof HTMLElement);
/** @param {string} html */
const parse = (html) => new DOMParser().parseFromString(html, 'text/html');
/** @type {(boxes: HTMLElement[], checked: boolean) => void} */
const setChecked = (boxes, checked) => boxes.forEach((box) => Object.assign(box, { checked }));

/** @param {string} text */
function warn(text) {
  all('#said').forEach((old) => old.remove());
  const said = Object.assign(document.createElement('p'), { id: 'said', className: 'said failed', role: 'alert', textContent: text });
  all('main')[0].append(said);
}

/** @param {boolean} isHeard */
function showConnection(isHeard, why = 'No connection to pd') {
  heardAt = isHeard ? Date.now() : heardAt;
  const time = new Date(heardAt).toLocaleTimeString('en-GB', { timeZone: body.dataset.zone });
  body.classList.toggle('stale', Date.now() - heardAt > STALE_MS);
  all('#offline').forEach((it) => Object.assign(it, { hidden: isHeard, textContent: `${why}. Last updated at ${time}.` }));
  all('#pulse').forEach((it) => (it.textContent = isHeard && all('[data-refresh]').length ? `Live ${time}` : ''));
}

/** @param {boolean} mayMove Whether new rows are let in. */
function update(mayMove) {
  document.title = latest.title;
  for (const part of all('[data-live]')) {
    const fresh = latest.getElementById(part.id);
    // A form that is open may have text in it.
    if (!fresh || fresh === part || all('details[open] form', part).length) continue;
    for (const fold of all('details[id]', part)) latest.getElementById(fold.id)?.toggleAttribute('open', fold.hasAttribute('open'));
    if (part.dataset.live === 'rows' && !mayMove && all('[data-row]', part).length) holdRows(part, fresh);
    else if (part.innerHTML !== fresh.innerHTML) replace(part, fresh);
  }
}

/** @type {(part: HTMLElement, fresh: Element) => void} */
function replace(part, fresh) {
  /** @param {Element} it */
  const targets = (it) => all('[data-row], button', it).map((target) => target.id || target.textContent).join();
  const [before, focused, chosen] = [targets(part), document.activeElement?.closest('[data-row]')?.id, all(':checked', part)];
  part.replaceChildren(...fresh.cloneNode(true).childNodes);
  chosen.forEach((old) => all(`#${old.closest('[data-row]')?.id} [type=checkbox]`, part).forEach((box) => Object.assign(box, { checked: true })));
  if (focused) all(`#${focused} a`, part)[0]?.focus({ preventScroll: true });
  if (before !== targets(part) && before) movedAt = Date.now();
  if (part.dataset.live === 'rows') all('#news').forEach((news) => (news.hidden = true));
}

/**
 * Each row keeps its place: one that has changed is written anew, and one that is gone fades.
 * @type {(part: HTMLElement, fresh: Element) => void}
 */
function holdRows(part, fresh) {
  const waiting = new Map(all('[data-row]', fresh).map((row) => [row.id, row]));
  let hasGone = false;
  for (const row of all('[data-row]', part)) {
    const now = waiting.get(row.id);
    waiting.delete(row.id);
    hasGone ||= !now;
    row.classList.toggle('gone', !now);
    all('button, [type=checkbox]', row).forEach((control) => control.toggleAttribute('disabled', !now));
    const texts = all('a, p', now ?? row);
    all('a, p', row).forEach((text, place) => texts[place] && text.innerHTML !== texts[place].innerHTML && text.replaceChildren(...texts[place].cloneNode(true).childNodes));
  }
  const hasP1 = [...waiting.values()].some((row) => row.querySelector('.level1'));
  const textContent = waiting.size ? `${waiting.size} new${hasP1 ? ', including P1' : ''}` : 'Refresh list';
  all('#news').forEach((news) => Object.assign(news, { hidden: !waiting.size && !hasGone, textContent }));
}

/** @param {boolean} mayMove */
async function refresh(mayMove) {
  if (document.hidden || !all('[data-refresh]').length) return;
  const [asked, headers] = [generation, { 'pd-shown': Date.now() - renderedAt > RENDER_MS ? '0' : shown }];
  try {
    const answer = await fetch(location.href, { headers, signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (answer.redirected || answer.status === 404) return location.reload();
    const html = await answer.text();
    if (asked !== generation) return;
    if (answer.status === 200) [latest, shown, renderedAt] = [parse(html), answer.headers.get('pd-shown') ?? '0', Date.now()];
    // A tap is lost if its control is replaced before the finger lifts.
    if (Date.now() - pressedAt > IDLE_MS) update(mayMove || Date.now() - touchedAt > IDLE_MS);
    // A server that is busy for a moment is not away.
    if (answer.ok || Date.now() - heardAt > STALE_MS) showConnection(answer.ok, answer.status === 429 ? 'pd is busy' : undefined);
  } catch {
    showConnection(false);
  }
}

/** @type {(form: HTMLFormElement, button: HTMLElement | null) => Promise<void>} */
async function send(form, button) {
  // The rows' own checkboxes say what is selected, and skip rows that have gone.
  setChecked(all('#select-all'), false);
  const data = new FormData(form, button);
  const fields = data.has('file') ? data : new URLSearchParams([...data].map(([name, value]) => [name, String(value)]));
  const failure = fields.get('act') === 'acknowledge' ? 'NOT acknowledged' : 'NOT completed';
  generation += 1;
  button?.setAttribute('disabled', '');
  try {
    if (form.id === 'push') fields.set('address', await subscribe(form.dataset.server ?? ''));
    const answer = await fetch(form.action, { method: 'POST', body: fields, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const page = parse(await answer.text());
    const why = page.getElementById('why')?.textContent;
    // A rejected form comes back as a screen of the app, with what was typed.
    const isScreen = page.body.classList.contains('app');
    if (!answer.ok && !isScreen) return warn(why ? `${failure}: ${why}` : `Probably ${failure}: the server returned HTTP ${answer.status}.`);
    if (!isScreen) return location.assign(answer.url);
    generation += 1;
    if (!all('#manage-style').length) document.head.append(...all('#manage-style', page));
    all('header nav').forEach((nav, index) => nav.replaceWith(all('header nav', page)[index].cloneNode(true)));
    all('main')[0].replaceWith(all('main', page)[0]);
    if (answer.redirected && new URL(answer.url).pathname !== location.pathname) scrollTo(0, 0);
    all('[autofocus]')[0]?.focus();
    if (answer.redirected) history.replaceState(null, '', answer.url);
    [latest, shown, movedAt] = [page, '0', Date.now()];
    update(true);
    start();
  } catch (error) {
    const isRefused = error instanceof DOMException && error.name !== 'TimeoutError';
    warn(isRefused ? `${failure}: ${error.message}` : `Probably ${failure}: no response from pd. Try again.`);
  } finally {
    button?.removeAttribute('disabled');
  }
}

/** @param {string} key The server's, in base64 for URLs. @returns {Promise<string>} The address of this browser. */
async function subscribe(key) {
  if ((await Notification.requestPermission()) !== 'granted') throw new DOMException('allow notifications for this site first');
  const { pushManager } = await navigator.serviceWorker.ready;
  // It may have ended at the push service, or be for another key.
  await (await pushManager.getSubscription())?.unsubscribe();
  const { endpoint, keys } = (await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key })).toJSON();
  localStorage.setItem('push', 'wanted');
  // The service worker needs the key to renew the subscription.
  await (await caches.open('pd')).put(`${root}/app/push-key`, new Response(key));
  return `${endpoint}#${keys?.p256dh}.${keys?.auth}`;
}

/** Compares this browser's subscription with those that the server has. @param {string} known Their hashes. */
async function pushState(known) {
  if (!isSecureContext) return 'insecure';
  if (!('PushManager' in window)) return 'unsupported';
  const subscription = await (await navigator.serviceWorker.getRegistration(`${root}/app/`))?.pushManager.getSubscription();
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(subscription?.endpoint));
  if (known.includes([...new Uint8Array(hash)].map((byte) => byte.toString(16).padStart(2, '0')).join(''))) return 'on';
  return localStorage.getItem('push') ? 'lost' : 'off';
}

/** @param {KeyboardEvent} event */
function takeKey(event) {
  const { target, key } = event;
  if (!(target instanceof HTMLElement) || event.metaKey || event.altKey) return;
  // A shortcut would leave the form, and lose what was typed.
  if (all('#editor').length) return;
  const isTyping = target.matches('textarea, select, input:not([type=checkbox])');
  if (key === 'Escape' && (isTyping || all('details[open]').length)) {
    target.blur();
    return all('details[open]').forEach((it) => it.removeAttribute('open'));
  }
  if (isTyping || (event.ctrlKey && key !== 'a')) return;
  const [rows, row] = [all('[data-row]'), target.closest('[data-row]')];
  const [box] = row ? all('[type=checkbox]', row) : [];
  const step = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1, ' ': 1 }[key];
  if (event.ctrlKey && all('.row input').length) {
    setChecked(all('.row input, #select-all'), all('.row input:not(:checked)').length > 0);
  } else if (step && rows.length && (key !== ' ' || (box && target !== box))) {
    if (key === ' ') box.click();
    all('a', rows[rows.findIndex((it) => it === row) + step] ?? row ?? rows[0])[0].focus();
  } else {
    const selector = `[data-key="${CSS.escape(key)}"]`;
    if (!event.ctrlKey && all(`#menu ${selector}`).length) all('#menu')[0].setAttribute('open', '');
    // The last is the button that confirms, once its part is open.
    /** @param {ParentNode} within */
    const find = (within) => all(selector, within).filter((it) => it.checkVisibility());
    const control = (row && find(row)[0]) ?? find(document).findLast((it) => !it.closest('[data-row]')) ?? (row ? undefined : find(document)[0]);
    if (!control || event.ctrlKey || event.repeat) return;
    if (control.closest('.chosen') && !all('.row :checked').length) box?.click();
    if (control.matches('input')) control.focus();
    else control.click();
    if (control.matches('summary')) all('textarea, [list]', control.parentElement ?? control)[0]?.focus();
  }
  event.preventDefault();
}

/** @param {Event} event */
function syncSelection({ target }) {
  if (!(target instanceof HTMLInputElement)) return;
  if (target.id === 'select-all') setChecked(all('.row input'), target.checked);
  else setChecked(all('#select-all'), all('.row input:not(:checked)').length === 0);
}

/** @param {Event} event */
function takeClick(event) {
  const { target } = event;
  if (!(target instanceof Element)) return;
  if (target.id === 'news') {
    update(true);
  } else if (target.matches('#menu:not([open]) > summary')) {
    // On a phone, the menu would open behind the primary action.
    event.preventDefault();
    target.parentElement?.setAttribute('open', '');
    target.parentElement?.scrollIntoView({ block: 'nearest' });
  } else if (!target.closest('form')) {
    target.closest('#said')?.remove();
  }
}

function start() {
  const url = new URL(location.href);
  url.searchParams.delete('done');
  history.replaceState(null, '', url);
  showConnection(navigator.onLine || !all('[data-refresh]').length);
  all('[data-pushes]').forEach(async (part) => {
    const state = await pushState(part.dataset.pushes ?? '');
    all('[data-when]', part).forEach((it) => (it.hidden = !it.dataset.when?.split(' ').includes(state)));
  });
}

async function keepLive() {
  await refresh(false);
  setTimeout(keepLive, REFRESH_MS * (0.75 + Math.random() / 2));
}

body.classList.add('scripted');
// Only `pd open` adds this, so that no scanner of mails uses a link up.
if (location.hash === '#now') document.querySelector('form[data-at-once]')?.closest('form')?.submit();
if (body.classList.contains('app')) {
  document.addEventListener('keydown', takeKey);
  for (const name of ['pointerdown', 'pointermove', 'keydown', 'scroll']) addEventListener(name, () => (touchedAt = Date.now()));
  addEventListener('pointerdown', ({ button }) => (pressedAt = button === 0 ? Date.now() : 0));
  for (const name of ['pointerup', 'pointercancel']) addEventListener(name, () => (pressedAt = 0));
  document.addEventListener('click', takeClick);
  document.addEventListener('change', syncSelection);
  document.addEventListener('submit', (event) => {
    const form = event.target;
    if (!(form instanceof HTMLFormElement) || form.method !== 'post') return;
    event.preventDefault();
    if (Date.now() - movedAt < SETTLE_MS && !form.closest('#said') && !event.submitter?.matches('#editor :not([value^=save])')) warn('The page changed just as you tapped, so nothing was done. Check it and tap again.');
    else send(form, event.submitter);
  });
  navigator.serviceWorker?.register(`${root}/app/worker.js`);
}
// A telephone stops a page while it is locked, and a tap on a notification may only bring it to the front.
document.addEventListener('visibilitychange', () => refresh(true));
addEventListener('offline', () => showConnection(false));
addEventListener('online', () => (all('[data-refresh]').length ? refresh(false) : showConnection(true)));
start();
setTimeout(keepLive, REFRESH_MS);
