class CreateShop < ActiveRecord::Migration[ActiveRecord::Migration.current_version]
  def change
    create_table :customers do |t|
      t.string :name, null: false, index: { unique: true }
      t.timestamps
    end
    create_table :orders do |t|
      t.references :customer, null: false, foreign_key: { on_delete: :cascade }
      t.decimal :total, precision: 8, scale: 2, null: false
      t.datetime :placed
      t.json :details
    end
  end
end
