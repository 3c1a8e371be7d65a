<?php

/**
 * Plugin Name: Plait's CDN
 * Description: Lets the CDN keep the pages of visitors who are not logged in, and purges them after each change.
 */

declare(strict_types=1);

add_action('template_redirect', static function (): void {
    // A commenter's or a reader's own cookie can change a page.
    if ($_COOKIE === [] && !is_404() && !is_search()) {
        header('Cache-Control: public, s-maxage=300');
        header('Surrogate-Key: wordpress');
    }
});

$plaitPurge = static function (): void {
    foreach (explode(',', (string) getenv('CDN_URLS')) as $url) {
        $headers = ['Surrogate-Key: wordpress', 'Fastly-Key: ' . (string) getenv('SITE_PASSWORD')];
        $options = ['method' => 'PURGE', 'header' => $headers, 'timeout' => 2, 'ignore_errors' => true];
        file_get_contents($url, false, stream_context_create(['http' => $options]));
    }
};

$plaitChanges = ['clean_post_cache', 'clean_term_cache', 'wp_update_comment_count', 'update_option_blogname'];
foreach ([...$plaitChanges, 'update_option_blogdescription', 'switch_theme', 'customize_save_after'] as $plaitChange) {
    add_action($plaitChange, static fn (): mixed => add_action('shutdown', $plaitPurge));
}
