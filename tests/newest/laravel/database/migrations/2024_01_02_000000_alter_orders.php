<?php

declare(strict_types=1);

use Illuminate\Database\Migrations\Migration;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Support\Facades\Schema;

return new class extends Migration {
    public function up(): void
    {
        Schema::table('orders', function (Blueprint $table) {
            $table->decimal('total', 20, 4)->change();
            $table->renameColumn('placed', 'placed_at');
            $table->enum('state', ['new', 'paid'])->default('new')->after('total')->index();
        });
    }
};
