// Draws the Mermaid code blocks of a page. `npm run book` copies the library into the site. A plain `mdbook build` does not, so its
// pages take the library from the checkout's `node_modules`. That is out of reach before `npm ci`, and under `mdbook serve`.
(() => {
  const blocks = [...document.querySelectorAll('code.language-mermaid')];
  if (blocks.length === 0) return;
  const site = document.currentScript.src;

  load('mermaid.js')
    .catch(() => load('../../node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js'))
    .then(draw, explain);

  function load(path) {
    return new Promise((onload, onerror) => {
      const src = new URL(path, site).href;
      document.head.append(Object.assign(document.createElement('script'), { src, onload, onerror }));
    });
  }

  function draw() {
    for (const block of blocks) {
      const figure = Object.assign(document.createElement('div'), {
        className: 'mermaid',
        textContent: block.textContent,
      });
      block.closest('pre').replaceWith(figure);
    }
    const isDark = document.documentElement.matches('.navy, .coal, .ayu');
    globalThis.mermaid.initialize({
      startOnLoad: false,
      theme: isDark ? 'dark' : 'neutral',
      // A diagram that is wider than the screen shrinks with its text, so narrow gaps keep it readable on a phone.
      flowchart: { nodeSpacing: 20, rankSpacing: 40 },
      sequence: { diagramMarginX: 10 },
    });
    void globalThis.mermaid.run();
  }

  function explain() {
    const note =
      '<blockquote><p>This is the source of a diagram. To see the diagram, run <code>npm ci</code> and ' +
      '<code>npm run book</code>, and open <code>book/book/index.html</code>.</p></blockquote>';
    for (const block of blocks) block.closest('pre').insertAdjacentHTML('beforebegin', note);
  }
})();
