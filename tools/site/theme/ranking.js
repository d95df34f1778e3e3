// mdBook ranks sections only by their words. The specifications repeat a word more often than the
// guide that a reader is looking for, and one long page can fill the whole list. So this script
// prefers the pages about tasks and the top of a page, and lowers a page's further sections.
'use strict';

(() => {
    const taskPages = /^(start|guides|operate)\//;
    const taskBoost = 2;
    const topBoost = 1.5;
    const repeatPenalty = 0.6;

    // mdBook numbers the sections of all pages in the order of the text.
    const pageOf = section => window.search.doc_urls[section]?.split('#')[0];
    const isTopOfPage = section => pageOf(section - 1) !== pageOf(section);
    const byScore = (a, b) => b.score - a.score;

    const search = elasticlunr.Index.prototype.search;
    elasticlunr.Index.prototype.search = function (query, options) {
        const results = search.call(this, query, options);
        for (const result of results) {
            if (taskPages.test(pageOf(result.ref))) {
                result.score *= taskBoost;
            }
            if (isTopOfPage(result.ref)) {
                result.score *= topBoost;
            }
        }
        const sectionsSeen = new Map();
        for (const result of results.sort(byScore)) {
            const seen = sectionsSeen.get(pageOf(result.ref)) ?? 0;
            sectionsSeen.set(pageOf(result.ref), seen + 1);
            result.score *= repeatPenalty ** seen;
        }
        return results.sort(byScore);
    };
})();
