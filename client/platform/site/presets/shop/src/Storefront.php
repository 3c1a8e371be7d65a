<?php

declare(strict_types=1);

namespace Shop;

/** The pages that are the same for all visitors. */
final class Storefront
{
    public function __construct(private readonly Catalogue $catalogue)
    {
    }

    public function home(): Response
    {
        $main = '<section class="hero"><h1>' . Html::setting('motto') . '</h1>'
            . '<p>Three servers keep this shop open. Kill one, and go on shopping.</p></section>';
        $products = $this->catalogue->all();
        foreach ($this->catalogue->categories() as $category) {
            $own = array_filter($products, static fn (array $one): bool => $one['category'] === $category['slug']);
            $main .= '<h2>' . Html::text($category['name']) . '</h2>' . Html::shelf(array_values($own));
        }
        return Response::page('Welcome', $main)->tagged('lists');
    }

    public function category(string $slug): Response
    {
        foreach ($this->catalogue->categories() as $category) {
            if ($category['slug'] === $slug) {
                $main = '<h1>' . Html::text($category['name']) . '</h1><p>' . Html::text($category['story']) . '</p>'
                    . Html::shelf($this->catalogue->inCategory($slug));
                return Response::page($category['name'], $main)->tagged('lists');
            }
        }
        return Response::notFound();
    }

    public function product(string $id): Response
    {
        $found = Timing::of('database', 'reads the product', fn (): array => $this->catalogue->some([(int) $id]));
        $product = $found[0] ?? null;
        if ($product === null) {
            return Response::notFound();
        }
        $main = '<article class="product">' . Html::picture($product)
            . '<div><h1>' . Html::text($product['name']) . '</h1><p>' . Html::text($product['story']) . '</p>'
            . '<p class="price">' . Html::price((int) $product['cents']) . '</p>'
            . '<form method="post" action="/cart">'
            . "<input type=\"hidden\" name=\"product\" value=\"{$product['id']}\">"
            . '<button>Add to cart</button></form></div></article>';
        return Response::page($product['name'], $main)->tagged("product-{$product['id']}");
    }

    /** Asks the search servers, and the database if there are none or they fail. */
    public function search(string $words): Response
    {
        $ids = Search::find($words);
        $products = $ids === null ? $this->catalogue->matching($words) : $this->catalogue->some($ids);
        $main = '<h1>Search for “' . Html::text($words) . '”</h1>'
            . ($products === [] ? '<p>Nothing was found. Try “green” or “pot”.</p>' : Html::shelf($products));
        return Response::page('Search', $main)->with('X-Search', $ids === null ? 'sql' : 'opensearch');
    }
}
